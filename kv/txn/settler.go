package txn

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// settler knows the regions for which the store's max_ts is settled.
//
// After a change of leader, a split or a merge, other stores may have served reads of a
// region's keys. Their timestamps are older than any that is requested after this store has
// seen the region's term and version, so the settler raises the max_ts of all keyspaces to such a
// timestamp. One request serves all regions that were seen before it was sent. The same
// timestamp bounds the commits and rollbacks that other stores have written.
type settler struct {
	env   env.Env
	now   func(context.Context) (uint64, error) // nil: every region is settled
	reads *memlock.Table
	late  atomic.Bool // a prewrite has waited in vain since the last answer

	mu      sync.Mutex
	regions map[uint64]reign
	asking  bool // a task makes requests
	// Requests are numbered. These are the latest that was sent, answered, and waited for.
	sent, answered, wanted uint64
	newest                 uint64 // the timestamp of the answer
}

// reign is a region as the store has seen it last, and the request that settles it.
type reign struct {
	version, term, request uint64
	settled                uint64 // a timestamp of that request or a later one; 0 until then
}

func newSettler(e env.Env, now func(context.Context) (uint64, error), reads *memlock.Table) *settler {
	return &settler{env: e, now: now, reads: reads, regions: map[uint64]reign{}}
}

// settled returns the timestamp that has settled a region that this store leads in a term. If
// there is none yet, it returns 0 and has one requested in the background.
func (s *settler) settled(r *metapb.Region, term uint64) uint64 {
	if s.now == nil {
		return percolator.Newest
	}
	s.mu.Lock()
	seen, known := s.regions[r.Id]
	if version := r.RegionEpoch.GetVersion(); !known || seen.version != version || seen.term != term {
		seen = reign{version: version, term: term, request: s.sent + 1}
		s.regions[r.Id], s.wanted = seen, seen.request
	}
	if seen.settled == 0 && seen.request <= s.answered {
		seen.settled = s.newest
		s.regions[r.Id] = seen
		s.reads.RaiseRead(seen.settled)
	}
	s.unlock(seen.settled == 0)
	return seen.settled
}

// reached reports whether the scheduler is known to have reached a time. If not, it has a
// timestamp requested in the background.
func (s *settler) reached(at uint64) bool {
	s.mu.Lock()
	reached := s.now == nil || at <= s.newest
	s.unlock(!reached)
	return reached
}

// unlock releases s.mu, and makes sure that a task requests timestamps if one is needed.
func (s *settler) unlock(needed bool) {
	ask := needed && !s.asking
	s.asking = s.asking || ask
	s.mu.Unlock()
	if ask {
		s.env.Go(s.ask)
	}
}

// ask requests timestamps until no region waits, or until a request fails.
func (s *settler) ask() {
	for more := true; more; {
		s.mu.Lock()
		s.sent++
		s.mu.Unlock()
		now, err := s.now(context.Background())
		s.mu.Lock()
		if err == nil {
			s.answered, s.newest = s.sent, now
			s.late.Store(false)
		}
		more = err == nil && s.wanted > s.answered
		s.asking = more
		s.mu.Unlock()
	}
}

// forget drops a region that the store has stopped leading.
func (s *settler) forget(region, term uint64) {
	if term == 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.regions, region)
	}
}
