package closedtime

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// round is the closing of all regions that the store leads. It is immutable once it has ended.
type round struct {
	time    uint64
	regions []closedRegion // sorted by id
	err     error
	ended   time.Time

	waiting []env.Event // guarded by rounds.mu
}

type closedRegion struct {
	meta *metapb.Region
	id   uint64
	position
}

// list is the part of a round that one store was told.
type list struct {
	time    uint64
	regions []closedRegion
	at      time.Time
}

// rounds is the state of a store as a leader.
type rounds struct {
	mu            sync.Mutex
	last, running *round
	sent          map[uint64]*list // by store; lists are immutable
}

// Pull answers another store, or this one. Every region that is not named in the response is closed
// at the new time and at the position that the caller knows.
//
// A round is identified by its timestamp, which the scheduler allocates only once. So a caller that
// has missed a response, or knows a round from before a restart, gets the full list.
func (k *Keeper) Pull(ctx context.Context, req *closedpb.PullRequest) (*closedpb.PullResponse, error) {
	age := k.o.Interval / 4
	if req.Hurried {
		age = min(age, hurryInterval)
	}
	r, err := k.recentRound(ctx, age)
	if err != nil {
		return nil, err
	}
	now := &list{time: r.time, at: r.ended}
	for _, c := range r.regions {
		if region.PeerOn(c.meta, req.FromStoreId) != nil {
			now.regions = append(now.regions, c)
		}
	}
	before := k.rounds.exchange(req.FromStoreId, now)
	if before == nil || before.time != req.Known {
		before = &list{}
	}
	return differences(before, now), nil
}

// exchange records what a store is told, and returns what it was told before. Only stores that share
// a region are recorded.
func (s *rounds) exchange(store uint64, now *list) (before *list) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before = s.sent[store]
	if s.sent[store] = now; len(now.regions) == 0 {
		delete(s.sent, store)
	}
	return before
}

func differences(before, now *list) *closedpb.PullResponse {
	d, old := &closedpb.PullResponse{Time: now.time, Since: before.time}, before.regions
	for _, c := range now.regions {
		for ; len(old) > 0 && old[0].id < c.id; old = old[1:] {
			d.Dropped = append(d.Dropped, old[0].id)
		}
		known := len(old) > 0 && old[0].id == c.id
		if !known || old[0].position != c.position {
			d.Closed = append(d.Closed, &closedpb.Position{RegionId: c.id, Version: c.version, Index: c.index})
		}
		if known {
			old = old[1:]
		}
	}
	for _, c := range old {
		d.Dropped = append(d.Dropped, c.id)
	}
	return d
}

// recentRound returns a round that has just ended. Callers share it up to an age, so
// the cost of rounds does not grow with the number of stores.
func (k *Keeper) recentRound(ctx context.Context, age time.Duration) (*round, error) {
	s := &k.rounds
	s.mu.Lock()
	if last := s.last; last != nil && k.younger(last.ended, age) {
		s.mu.Unlock()
		return last, last.err
	}
	begin := s.running == nil
	if begin {
		s.running = &round{}
	}
	r, ended := s.running, env.NewEvent(k.o.Env)
	r.waiting = append(r.waiting, ended)
	s.mu.Unlock()
	if begin {
		k.o.Env.Go(func() { k.runRound(r) })
	}
	if err := ended.Wait(ctx); err != nil {
		return nil, err
	}
	return r, r.err
}

func (k *Keeper) runRound(r *round) {
	r.time, r.regions, r.err = k.closeRegions()
	r.ended = k.o.Env.Now()
	s := &k.rounds
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.running = r, nil
	for store, l := range s.sent {
		if !k.younger(l.at, idlePulls*k.o.Interval) {
			delete(s.sent, store)
		}
	}
	for _, caller := range r.waiting {
		caller.Wake()
	}
	r.waiting = nil
}

// closeRegions takes the steps of a read, in the same order, for all regions at once:
//
//  1. It gets a timestamp. A transaction that commits by then in two phases has written all its locks.
//  2. Commit times that this store calculates from now on are later, and the earlier writes have
//     ended. A region with a slow write is left out.
//  3. The lease shows that no other store has acknowledged a write, so the committed index covers
//     them all. A later leader asks for a newer timestamp before it calculates a commit time.
func (k *Keeper) closeRegions() (at uint64, closed []closedRegion, _ error) {
	ctx, cancel := env.WithTimeout(k.o.Context, k.o.Env, callTimeout/2) // the callers learn why it fails
	defer cancel()
	at, late, err := k.commits.Close(ctx, k.o.Interval/4)
	if err != nil {
		return 0, nil, err
	}
	for p := range k.o.Replicas.AllProgress() {
		if !p.Leads || late[p.Region.Id] {
			continue
		}
		if meta, index := k.o.Replicas.Leased(p.Region.Id); meta != nil {
			closed = append(closed, closedRegion{meta, meta.Id, position{versionOf(meta), index}})
		}
	}
	slices.SortFunc(closed, func(a, b closedRegion) int { return cmp.Compare(a.id, b.id) })
	k.metrics.rounds.Inc()
	return at, closed, nil
}
