package node

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/kv/internal/slowlog"
	"github.com/flotillakv/flotilla/logging"
)

// changeable are the settings that can be changed while the store runs.
var changeable = []string{
	"server.concurrent-send-snap-limit",
	"server.concurrent-recv-snap-limit",
	"server.snap-io-max-bytes-per-sec",
	"server.slow-request-threshold",
	"gc.rows-per-sec",
	logLevel,
}

const logLevel = "log.level"

// settings holds the configuration in force: that of the start, with later changes. Changes are
// not persisted, and the values that the cluster has stored override them.
type settings struct {
	mu        sync.Mutex
	config    Config
	stored    clusterconfig.Values
	transfers *transferAgent // nil until the snapshots are open
	level     *slog.LevelVar // of the log; nil: not known
	slow      slowlog.Log
}

func (s *settings) inForce() Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.config.with(s.stored)
	if s.level != nil {
		c.Log.Level = logging.LevelName(s.level.Level())
	}
	return c
}

// change applies new values, or reports all invalid ones and changes nothing.
func (s *settings) change(values map[string]json.RawMessage) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed, bad := s.config, complaint.List{Of: "store"}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(changeable, key) || key == logLevel && s.level == nil {
			bad.Add(key, "cannot be changed while the store runs; changeable keys: %s", strings.Join(changeable, ", "))
			continue
		}
		if s.stored[key] != nil {
			bad.Add(key, "is stored for the whole cluster: use flotilla config set, or flotilla config reset first")
			continue
		}
		// A JSON number or string is valid TOML, with the same meaning as in the file.
		if err := toml.Unmarshal(fmt.Appendf(nil, "%s = %s", key, values[key]), &changed); err != nil {
			bad.Add(key, "%s: %v", values[key], err)
		}
	}
	if bad.Len() > 0 {
		return bad.Err()
	}
	// The other values were valid at the start. A certificate that broke since must not block the change.
	for _, one := range complaint.In(changed.Validate()) {
		if values[one.Key] != nil {
			bad.Clash(true, one.Key, one.With, "%s", one.Why)
		}
	}
	if bad.Len() > 0 {
		return bad.Err()
	}
	if s.transfers != nil {
		if err := s.transfers.SetOwnLimits(changed.Server.snapshots().Limits); err != nil {
			return err
		}
	}
	if _, set := values[logLevel]; set {
		_ = s.level.UnmarshalText([]byte(changed.Log.Level)) // validated above
	}
	s.slow.SetThreshold(time.Duration(changed.with(s.stored).Server.SlowThreshold))
	s.config = changed
	return nil
}
