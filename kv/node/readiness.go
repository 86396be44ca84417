package node

import (
	"fmt"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/probe"
	"github.com/flotillakv/flotilla/raftstore"
)

// How long a store that has started waits for its replicas before it is ready without them.
const (
	leaderPatience  = 10 * time.Second // several elections: a region without a leader by then has lost its majority
	catchUpPatience = 5 * time.Minute
)

// catchUpWithin is how many entries a replica may lag behind its leader: there is always
// something on its way.
const catchUpWithin = 128

// readiness says when the replicas of a store that has started have caught up. Before that
// no other store should be stopped, since their regions may need both. Afterwards nothing
// that happens to a region makes the store unready: the scheduler judges the cluster.
type readiness struct {
	mu    sync.Mutex
	began time.Time // zero: not yet
	done  bool
}

// begin starts the time in which replicas are waited for: the store serves, and has its part
// of the first region.
func (r *readiness) begin(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = now
}

func (r *readiness) checks(regions []raftstore.RegionStatus, now time.Time) []probe.Check {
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
	led, caughtUp := leaderless == 0 || waited >= leaderPatience, lagging == 0 || waited >= catchUpPatience
	r.done = r.done || !r.began.IsZero() && led && caughtUp
	return []probe.Check{
		{Name: "leaders", OK: r.done || led, What: fmt.Sprintf("%d regions without a leader", leaderless)},
		{Name: "replicas", OK: r.done || caughtUp, What: fmt.Sprintf("%d replicas lag behind their leaders", lagging)},
	}
}

// votes reports whether a replica counts for its region. One that is being received does not
// know its region yet, and one that is out of service waits for the scheduler or an operator.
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
