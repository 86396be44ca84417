package settings

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/complaint"
)

// Settings are the settings in force. They are shared, and must not be changed.
type Settings struct {
	Config // with the values of Changes applied
	Changes

	// Unconfirmed means that the scheduler replaces a lost one, whose settings may have been others.
	// Nothing may be done that depends on them and cannot be undone.
	Unconfirmed bool
}

// With returns the settings that result from changes. It ignores values that only another release
// understands.
func (c Config) With(changes Changes) *Settings {
	for key := range c.Keys() {
		raw, set := changes.Values[key]
		if !set {
			continue
		}
		tried := c
		var bad complaint.List
		if _, field := tried.find(key); parse(raw, field) != nil {
			continue
		}
		if tried.Check(&bad); bad.Len() == 0 {
			c = tried
		}
	}
	return &Settings{Config: c, Changes: changes}
}

// Exists reports whether a scheduler was not removed, and has stores if it needs them.
func (s *Settings) Exists(name string) bool {
	return !s.Schedulers[name].Removed && (!ForStores(name) || len(s.Schedulers[name].Stores) > 0)
}

// Paused reports whether a scheduler is paused.
func (s *Settings) Paused(name string, now time.Time) bool {
	return now.Before(s.Schedulers[name].PausedUntil)
}

// Evicts reports whether a store must not lead.
func (s *Settings) Evicts(store uint64) bool {
	return slices.Contains(s.Schedulers[EvictLeader].Stores, store)
}

// Grants reports whether a store should lead all its regions.
func (s *Settings) Grants(store uint64) bool {
	return slices.Contains(s.Schedulers[GrantLeader].Stores, store)
}
