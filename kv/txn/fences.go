package txn

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

const (
	// fenceRetention is how long a fence waits for the next attempt of its deletion. Otherwise new
	// transactions could come between any two attempts, and no attempt might ever finish. Clients
	// pause for up to ten seconds after ServerIsBusy.
	fenceRetention = 12 * time.Second

	// maxFences is the number of fences above which none is retained. Each of the others belongs to
	// a running request, and the server limits those.
	maxFences = 256
)

// leadership is a region with certain bounds, in one term.
type leadership struct{ region, version, term uint64 }

func leadershipOf(view backend.Snapshot) leadership {
	return leadership{view.Region().Id, region.EpochOf(view.Region()).Version, view.Term()}
}

// A fence keeps prewrites out of a range that is being deleted. It is only in the leader's memory.
// That is enough because the deletion's writes fail in any other leadership.
type fence struct {
	leadership
	keys    engine.Range // encoded
	expires time.Time    // zero while its request runs
}

// fences are the fences of a store.
type fences struct {
	env  env.Env
	used atomic.Bool // while it is false, all is empty and prewrites need not take mu

	mu  sync.Mutex
	all []*fence
}

// add sets a fence, which replaces those that earlier attempts have retained.
func (s *fences) add(f *fence) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.dropRetained(f)
	s.all = append(s.all, f)
	s.used.Store(true)
}

// end removes a fence, or retains it for the next attempt.
func (s *fences) end(f *fence, retain bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.dropRetained(f) // all stores ask for the same range to be destroyed
	if retain && len(s.all) <= maxFences {
		f.expires = s.env.Now().Add(fenceRetention)
		return
	}
	s.all = slices.DeleteFunc(s.all, func(other *fence) bool { return other == f })
}

// dropRetained removes the retained fences that have the keys and the leadership of f.
// REQUIRES: s.mu is held.
func (s *fences) dropRetained(f *fence) {
	s.all = slices.DeleteFunc(s.all, func(other *fence) bool {
		sameKeys := slices.Equal(other.keys.From, f.keys.From) && slices.Equal(other.keys.To, f.keys.To)
		return sameKeys && other.leadership == f.leadership && !other.expires.IsZero()
	})
}

// in returns the fenced ranges of a view's region.
func (s *fences) in(view backend.Snapshot) (ranges []engine.Range) {
	if !s.used.Load() {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	now := s.env.Now()
	s.all = slices.DeleteFunc(s.all, func(f *fence) bool { return !f.expires.IsZero() && now.After(f.expires) })
	s.used.Store(len(s.all) > 0)

	current := leadershipOf(view)
	for _, f := range s.all {
		if f.leadership == current {
			ranges = append(ranges, f.keys)
		}
	}
	return ranges
}
