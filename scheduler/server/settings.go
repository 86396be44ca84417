package server

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/flotillakv/flotilla/complaint"
	"github.com/flotillakv/flotilla/logging"
)

// configPage returns the configuration in force under the names of its file.
func (s *Server) configPage() any {
	config, names := s.config, make(map[string]any)
	if s.level != nil {
		config.Log.Level = logging.LevelName(s.level.Level())
	}
	text, err := toml.Marshal(config)
	if err == nil {
		err = toml.Unmarshal(text, &names)
	}
	if err != nil {
		s.log.Error("configuration cannot be shown", "err", err)
	}
	return names
}

// changeSettings changes settings of this member while it runs: all of them or, when one is
// wrong, none. Changes end with the process.
func (s *Server) changeSettings(values map[string]json.RawMessage) error {
	bad := complaint.List{Of: "scheduler"}
	changed := s.config.Log
	for _, key := range slices.Sorted(maps.Keys(values)) {
		var level *string // nil for null
		if key != "log.level" || s.level == nil {
			bad.Add(key, "cannot be changed while the scheduler runs; changeable keys: log.level")
		} else if err := json.Unmarshal(values[key], &level); err != nil || level == nil {
			bad.Add(key, "%s is not a string", values[key])
		} else {
			changed.Level = *level
		}
	}
	changed.Check(bad.Add)
	if bad.Len() > 0 {
		return bad.Err()
	}
	if len(values) > 0 {
		_ = s.level.UnmarshalText([]byte(changed.Level)) // validated above
	}
	return nil
}
