package server

import (
	"bytes"
	"context"
	"maps"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// This file puts the keys of package clusterconfig in force.

func (t *term) storedValues() clusterconfig.Values { return t.coordinator.Settings().Values }

// clusterName returns the name that is in force, or "".
func (s *Server) clusterName(t *term) string {
	return clusterconfig.ClusterName.In(t.storedValues(), s.config.ClusterName)
}

// gcSettings returns the settings of garbage collection that are in force.
func (s *Server) gcSettings(t *term) gc.Settings {
	stored := t.storedValues()
	history := t.inventory.History().With(stored)
	return gc.Settings{
		Enabled: !history.Manual, Life: history.Life.Std(),
		Interval: clusterconfig.GCRunInterval.In(stored, s.config.GC.RunInterval).Std(),
	}
}

// gcLife implements takeover.Options.GCLife.
func (t *term) gcLife(c *settings.Changes) time.Duration {
	history := t.inventory.History().With(c.Values)
	if history.Manual {
		return safepoint.Forever
	}
	return history.Life.Std()
}

// readSettings calls noteSettings before the member serves, also if nothing is stored.
func (s *Server) readSettings(ctx context.Context) error {
	item, err := s.member.KV().Get(ctx, storage.SettingsPath)
	if err == nil {
		_, err = s.noteSettings(item)
	}
	return err
}

// noteSettings follows console.browse-keys, which every member applies itself.
func (s *Server) noteSettings(item *storage.Item) (final bool, err error) {
	changes := new(settings.Changes)
	if item != nil {
		changes, err = settings.Decode(item.Value)
	}

	// The leader reports damaged settings.
	s.browsing.Store(err == nil && clusterconfig.BrowseKeys.In(changes.Values, s.config.Console.BrowseKeys))
	return false, nil
}

// applyStaged applies a stored server.staged to a registration, because a new store has no copy of
// the settings yet. The first stores are needed for the first region, and a store that is new only
// to a recovered scheduler may hold replicas.
func (t *term) applyStaged(store *metapb.Store) {
	if store == nil || !t.cluster.Bootstrapped() || t.takeover.Unconfirmed() != "" {
		return
	}
	if known, _ := t.cluster.Store(store.Id); known == nil || known.Staged() {
		fields := extpb.Store(store)
		fields.SetStaged(clusterconfig.Staged.In(t.storedValues(), fields.Staged()))
	}
}

// listStoredKeys implements api.Options.OtherSettings.
func (s *Server) listStoredKeys() (list []admin.Setting) {
	t := s.term.Load()
	if t == nil {
		return nil
	}

	own, stored := s.ownRecord().Config, t.storedValues()
	configured := t.othersConfig()
	maps.Copy(configured, own)
	maps.Copy(configured, t.inventory.History().Values())

	for _, key := range clusterconfig.Keys {
		value := configured[key.Name]
		shown := admin.Setting{Key: key.Name, Value: value, Configured: value}
		switch {
		case key.Role != clusterconfig.Scheduler && !bytes.Equal(value, key.Default):
			shown.Source = key.Role
		case key.Role == clusterconfig.Scheduler && !bytes.Equal(value, own[key.Name]):
			shown.Source = "scheduler"
		}

		raw, present := stored[key.Name] // no text at all would be a valid name
		if value, err := key.Normalize(raw); present && err == nil {
			shown.Value, shown.Changed = value, true
		}
		list = append(list, shown)
	}
	return list
}

// othersConfig returns the default of each key, unless a store or a gateway has another value.
func (t *term) othersConfig() clusterconfig.Values {
	values, configs := make(clusterconfig.Values), t.inventory.Configs()
	for _, key := range clusterconfig.Keys {
		values[key.Name] = key.Default
		for _, c := range configs {
			value := c.Values[key.Name]
			if c.Role != clusterconfig.Scheduler && value != nil && !bytes.Equal(value, key.Default) {
				values[key.Name] = value
			}
		}
	}
	return values
}
