package plan

import (
	"cmp"
	"fmt"
	"iter"
	"math"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/transfer"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

const (
	// moveSeconds is what a move takes besides its copy: four changes of the members, each with a
	// report, and the wait for the next patrol.
	moveSeconds = 0.5

	// assumedRate stands for the bytes a second of a store without a limit.
	assumedRate = 100 << 20
)

// Estimate adds up moves. Their time is that which the tightest limit needs for its part of them,
// because the queue keeps all stores busy. It also returns a description of that limit.
func Estimate(v *cluster.View, set *settings.Settings, moves iter.Seq[Move]) (w admin.PlanWork, limitedBy string) {
	type load struct{ received, sent, added, removed float64 }
	loads := make(map[uint64]*load)
	of := func(store uint64) *load {
		if loads[store] == nil {
			loads[store] = new(load)
		}
		return loads[store]
	}
	for m := range moves {
		m.AddTo(&w)
		of(m.Sender).sent += float64(m.Size) * float64(len(m.Add))
		for _, id := range m.Add {
			of(id).received, of(id).added = of(id).received+float64(m.Size), of(id).added+1
		}
		for _, id := range m.Remove {
			of(id).removed++
		}
	}
	limit := func(seconds float64, format string, args ...any) {
		if seconds > w.Seconds {
			w.Seconds, limitedBy = seconds, fmt.Sprintf(format, args...)
		}
	}
	busy := moveSeconds * float64(w.Regions) // of all operators together
	for _, s := range v.Stores {
		id, l := s.Meta.Id, of(s.Meta.Id)
		copies, perMinute := transfer.LimitsOf(set, s), set.StoreLimit(id)
		receiving, sending := l.received/rate(copies.Receive), l.sent/rate(copies.Send)
		busy += receiving
		limit(receiving, "store %d receives %s", id, describeRate(copies.Receive))
		limit(sending, "store %d sends %s", id, describeRate(copies.Send))
		if atOnce := transfer.Incoming(set, s); l.added > 0 {
			limit((receiving+moveSeconds*l.added)/float64(atOnce), "store %d receives %s at once", id, count(atOnce, "replica"))
		}
		if l.sent > 0 && copies.Send.AtOnce == 0 {
			limit(math.Inf(1), "store %d sends 0 replicas at once", id)
		}
		if perMinute.Add > 0 {
			limit(60*(l.added-1)/perMinute.Add, "store %d may gain %v replicas a minute", id, perMinute.Add)
		}
		if perMinute.Remove > 0 && s.Answers(v.Now) {
			limit(60*(l.removed-1)/perMinute.Remove, "store %d may lose %v replicas a minute", id, perMinute.Remove)
		}
	}
	if n := set.Schedule.RegionScheduleLimit; w.Regions > 0 {
		limit(busy/float64(n), "schedule.region-schedule-limit is %d", n)
	}
	if w.Seconds = math.Ceil(w.Seconds); w.Seconds > math.MaxInt32 { // also infinity, which JSON lacks
		w.Seconds = 0
	}
	return w, limitedBy
}

func rate(l transfer.Limit) float64 { return float64(cmp.Or(l.BytesPerSecond, assumedRate)) }

func describeRate(l transfer.Limit) string {
	if l.BytesPerSecond == 0 {
		return "without a limit, for which " + size(assumedRate) + " a second is assumed"
	}
	return size(l.BytesPerSecond) + " a second"
}
