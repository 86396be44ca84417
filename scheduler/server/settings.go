package server

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/logging"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// configPage returns the configuration in force under the names of its file.
func (s *Server) configPage() map[string]any {
	config, names := s.config, make(map[string]any)
	if t := s.term.Load(); t != nil {
		set := t.coordinator.Settings()
		config.Replication, config.Schedule = set.Replication, set.Schedule
		config.ClusterName = s.clusterName(t)
		gc := t.gc.Settings()
		config.GC = GCConfig{Enable: gc.Enabled, LifeTime: quantity.Duration(gc.Life), RunInterval: quantity.Duration(gc.Interval)}
	}
	config.Console.BrowseKeys = s.browsing.Load()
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

// changeSettings changes settings while the scheduler runs: all of them or, when one is wrong, none.
// The log level is this member's, and ends with the process. The others are stored for all members.
func (s *Server) changeSettings(ctx context.Context, values map[string]json.RawMessage) error {
	log, stored := s.config.Log, maps.Clone(values)
	level, setsLevel := values["log.level"]
	if setsLevel = setsLevel && s.level != nil; setsLevel {
		delete(stored, "log.level")
		bad := complaint.List{Of: "scheduler"}
		bad.When(string(level) == "null" || json.Unmarshal(level, &log.Level) != nil, "log.level", "%s is not a string", level)
		if log.Check(bad.Add); bad.Len() > 0 {
			return &settings.Invalid{Why: bad.Err().Error()}
		}
	}
	if len(stored) > 0 {
		t := s.term.Load()
		if t == nil {
			return errors.New(phrase.NotLeader)
		}
		set := func(c *settings.Changes) error { return s.setValues(c, stored) }
		if err := t.coordinator.Change(ctx, set); err != nil {
			return err
		}
		s.log.Info("settings changed", "keys", slices.Sorted(maps.Keys(stored)))
	}
	events.Skip(ctx) // the write has its events, and a follower has no log for its level
	if setsLevel {
		was := s.level.Level()
		_ = s.level.UnmarshalText([]byte(log.Level)) // validated above
		if is := s.level.Level(); is != was && s.Leading() {
			events.Record(ctx, "setting", "log.level of member %s changed from %s to %s", s.config.Name, logging.LevelName(was), logging.LevelName(is))
		}
	}
	return nil
}

// setValues is Changes.Set with the checks that depend on other keys.
func (s *Server) setValues(c *settings.Changes, values map[string]json.RawMessage) error {
	before := s.config.scheduling().With(*c).Replication
	if err := c.Set(values); err != nil {
		return err
	}
	return checkZoneChange(before, s.config.scheduling().With(*c).Replication)
}

// confirmSettings serves an administrator's confirmation.
func (s *Server) confirmSettings(ctx context.Context) error {
	t := s.term.Load()
	if t == nil {
		return errNotLeader
	}
	return t.takeover.Confirm(ctx)
}
