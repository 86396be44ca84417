package gateway

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// patience is how long a link must fail before the gateway is not ready. Within that time the
// schedulers replace their leader, and the leader notices that a store is down.
const patience = 5 * time.Second

// round is the result of one check of the gateway's links.
type round struct {
	began, ended time.Time
	schedulerErr error         // why the leading scheduler has not served the gateway
	silent       []uint64      // the stores that have not responded
	stores       *admin.Stores // as the scheduler saw them afterwards; nil if it has not said

	// sharedOutage is set if most stores lack the scheduler too, so that no other gateway can do better.
	sharedOutage bool
	// servesRaw is set if the gateway should keep getting requests without a scheduler.
	servesRaw bool
}

// reach decides from successive rounds whether the gateway is ready.
//
// A silent store counts only while the scheduler says that it is up. A store that is down is down for
// all gateways, and a load balancer must keep sending them the requests that other stores can serve.
type reach struct {
	last          round
	withoutLeader time.Time          // since when; zero while the scheduler responds or is not needed
	suspects      map[uint64]suspect // by store
	wasReady      bool               // a new gateway gets no patience, so that it replaces no good one
}

// suspect is a store that is up, and does not respond to the gateway.
type suspect struct {
	addr      string
	leads     bool
	since     time.Time
	confirmed bool // the scheduler has had the time to notice if the store were down
}

// observe records a round, and returns the conditions of readiness.
func (r *reach) observe(next round) []probe.Check {
	r.last = next
	if next.schedulerErr == nil || next.servesRaw {
		r.withoutLeader = time.Time{}
	} else if r.withoutLeader.IsZero() {
		r.withoutLeader = next.began
	}
	r.updateSuspects()

	scheduler, stores := r.checkScheduler(), r.checkStores()
	r.wasReady = r.wasReady || scheduler.OK && stores.OK
	return []probe.Check{{Name: "cluster", OK: true, What: "found"}, scheduler, stores}
}

func (r *reach) updateSuspects() {
	// A store may have died together with the scheduler's leader, so the next leader gets the whole
	// time to notice. Only confirmed suspects remain meanwhile.
	if r.last.stores == nil {
		maps.DeleteFunc(r.suspects, func(id uint64, s suspect) bool { return !s.confirmed || !slices.Contains(r.last.silent, id) })
		return
	}

	suspects := make(map[uint64]suspect)
	for _, store := range r.last.stores.Stores {
		id := store.Store.ID
		if store.Silence != nil || !slices.Contains(r.last.silent, id) {
			continue
		}

		s, known := r.suspects[id]
		if !known {
			s.since = r.last.began
		}
		s.addr, s.leads = store.Store.Address, store.Status.LeaderCount > 0
		s.confirmed = known && r.last.ended.Sub(s.since) >= patience // one long round may be our own pause
		suspects[id] = s
	}
	r.suspects = suspects
}

func (r *reach) checkScheduler() probe.Check {
	if r.last.schedulerErr == nil {
		return probe.Check{Name: "scheduler", OK: true, What: "reached"}
	}

	brief := r.last.began.Equal(r.withoutLeader) || r.last.ended.Sub(r.withoutLeader) < patience
	return probe.Check{
		Name: "scheduler", OK: r.wasReady && (brief || r.last.servesRaw),
		What: fmt.Sprintf("the gateway has no contact with a leading scheduler: %v; check the schedulers and the network", r.last.schedulerErr),
	}
}

func (r *reach) checkStores() probe.Check {
	var causes []string
	for _, id := range r.unreachable() {
		if s := r.suspects[id]; s.leads && (s.confirmed || !r.wasReady) {
			causes = append(causes, fmt.Sprintf("the gateway cannot reach store %d at %s, which is up and leads regions", id, s.addr))
		}
	}

	if len(causes) == 0 {
		return probe.Check{Name: "stores", OK: true, What: "no link to a store that leads regions is known to be broken"}
	}
	return probe.Check{Name: "stores", What: strings.Join(causes, "; ") + "; check the network and the certificates"}
}

// unreachable returns the sorted ids of the suspects.
func (r *reach) unreachable() []uint64 { return slices.Sorted(maps.Keys(r.suspects)) }

// troubled reports whether a link may be broken.
func (r *reach) troubled() bool { return r.last.schedulerErr != nil || len(r.suspects) > 0 }
