package node

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/raftstore"
)

// How long a store that has started waits for its replicas before it is ready without them.
const (
	leaderTimeout  = 10 * time.Second // several elections: a region without a leader by then has lost its majority
	catchUpTimeout = 5 * time.Minute
)

// catchUpWithin is the lag, in entries, that counts as caught up: some entries are always in flight.
const catchUpWithin = 128

// readinessTracker decides when a store that has started is ready, by the state of its replicas.
//
// A store waits a limited time for leaders and for replicas that lag. Once it is ready, it stays
// so.
// Before that, no other store should be stopped, because a region may need both. Afterwards the
// scheduler reports the health of the cluster.
type readinessTracker struct {
	mu    sync.Mutex
	began time.Time // zero: not yet
	done  bool

	oneWay    func(store uint64) bool
	unreached time.Duration // how long after began a region last waited for such a store
}

// Begin starts the wait for replicas, once the store serves and has joined.
//
// oneWay reports whether this store is connected to another one that has not connected back, as
// while DNS caches hold an old address. A region of both may have a leader that this store cannot
// know yet, so the wait for leaders begins only afterwards.
func (r *readinessTracker) Begin(now time.Time, oneWay func(store uint64) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began, r.oneWay = now, oneWay
}

// Checks returns the checks of the status port for the replicas of the store.
func (r *readinessTracker) Checks(regions []raftstore.RegionStatus, now time.Time) []probe.Check {
	leaderless, lagging := 0, 0
	for i := range regions {
		switch s := &regions[i]; {
		case !votes(s):
		case s.Leader == 0:
			leaderless++
		case !s.Leads && s.Applied+catchUpWithin < s.LeaderCommitted:
			lagging++
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	waited := time.Duration(0)
	if !r.began.IsZero() {
		waited = now.Sub(r.began)
	}
	leaders := fmt.Sprintf("%d regions without a leader", leaderless)
	if !r.done && !r.began.IsZero() && slices.ContainsFunc(regions, r.awaitsConnection) {
		r.unreached = waited
		leaders += "; other stores run, but have not reached this one at its advertised address"
	}
	late := waited >= catchUpTimeout
	led, caughtUp := leaderless == 0 || waited-r.unreached >= leaderTimeout || late, lagging == 0 || late
	r.done = r.done || !r.began.IsZero() && led && caughtUp
	return []probe.Check{
		{Name: "leaders", OK: r.done || led, What: leaders},
		{Name: "replicas", OK: r.done || caughtUp, What: fmt.Sprintf("%d replicas lag behind their leaders", lagging)},
	}
}

func (r *readinessTracker) awaitsConnection(s raftstore.RegionStatus) bool {
	return s.Leader == 0 && votes(&s) && slices.ContainsFunc(s.Members, func(m raftstore.Member) bool { return r.oneWay(m.Store) })
}

// votes reports whether a replica counts for a majority. A replica that awaits its first
// snapshot does not know its region; a quarantined one waits for the scheduler or an operator.
func votes(r *raftstore.RegionStatus) bool {
	if r.Quarantined != "" {
		return false
	}
	for _, m := range r.Members {
		if m.Peer == r.Peer {
			return m.Role != "learner"
		}
	}
	return false
}
