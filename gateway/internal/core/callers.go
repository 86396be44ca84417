package core

import (
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/caller"
)

// NewCallers receives a value when CallersSince may have a caller that it has never returned.
func (s *Service) NewCallers() <-chan struct{} { return s.clients.opened }

// CallersSince returns the certificates that have a call in progress or have begun one since an
// earlier mark, and the present mark. The first mark is 0.
func (s *Service) CallersSince(mark uint64) (callers []caller.Identity, present uint64) {
	cs := s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()

	found := make(map[caller.Identity]bool)
	for key, p := range cs.open {
		if key.who != (caller.Identity{}) && (p.calls > 0 || p.used > mark) {
			found[key.who] = true
		}
	}

	for who, used := range cs.noted {
		if used > mark {
			found[who] = true
		} else if len(cs.noted) > maxCalls/2 { // until then it stays, and is not announced again
			delete(cs.noted, who)
		}
	}
	return slices.Collect(maps.Keys(found)), cs.uses
}

// NoteCaller tells CallersSince of a caller whose requests use no client of this service.
func (s *Service) NoteCaller(who caller.Identity) {
	if who == (caller.Identity{}) {
		return
	}

	cs := s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()

	if _, known := cs.noted[who]; !known {
		if len(cs.noted) >= maxCalls {
			return
		}
		cs.announce()
	}
	cs.uses++
	cs.noted[who] = cs.uses
}
