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
	// moveSeconds is what a replica takes besides its copy: the changes of the members with their
	// reports, the Raft heartbeats that find it behind, and the wait for the next patrol.
	moveSeconds = 0.5

	// assumedRate stands for the bytes a second of a store without a limit.
	assumedRate = 100 << 20
)

// Estimate adds up moves. Their time is that which the tightest limit needs for its part of them,
// because the queue keeps all stores busy. It also returns a description of that limit.
func Estimate(v *cluster.View, set *settings.Settings, moves iter.Seq[Move]) (w admin.PlanWork, limitedBy string) {
	shares := make(map[uint64]*share)
	of := func(store uint64) *share {
		if shares[store] == nil {
			shares[store] = new(share)
		}
		return shares[store]
	}
	for m := range moves {
		m.AddTo(&w)
		of(m.Sender).sent += float64(m.Size) * float64(len(m.Add))
		for _, id := range m.Add {
			of(id).receive(m)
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
	busy := moveSeconds * float64(max(w.Regions, w.Replicas)) // of all operators together
	for _, s := range v.Stores {
		id, l := s.Meta.Id, of(s.Meta.Id)
		copies, perMinute := transfer.LimitsOf(set, s), set.StoreLimit(id)
		atOnce := transfer.Incoming(set, s)
		seconds, copying := l.receiving(rate(copies.Receive), atOnce)
		if busy += copying; 2*copying >= seconds {
			limit(seconds, "store %d receives %s", id, describeRate(copies.Receive))
		} else {
			limit(seconds, "store %d receives %s at once", id, count(atOnce, "replica"))
		}
		limit(l.sent/rate(copies.Send), "store %d sends %s", id, describeRate(copies.Send))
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

// A share is one store's part of the moves.
type share struct {
	sent, added, removed float64
	received             []struct{ replicas, bytes float64 } // by the number of copies in their moves
}

func (l *share) receive(m Move) {
	l.added++
	l.received = append(l.received, make([]struct{ replicas, bytes float64 }, max(0, len(m.Add)+1-len(l.received)))...)
	l.received[len(m.Add)].replicas++
	l.received[len(m.Add)].bytes += float64(m.Size)
}

// receiving returns how long a store needs for its replicas, and for how much of that it copies.
//
// The store is idle whenever none of its moves is copying to it. That happens mostly with moves of
// several replicas, which make their copies one after another and count against all their stores
// from the start. The moves that run at once form a closed queueing network, whose throughput
// follows from mean value analysis: a copy shares the rate with those that it finds under way.
func (l *share) receiving(rate float64, atOnce int) (seconds, copying float64) {
	for copies, r := range l.received {
		if r.replicas == 0 {
			continue
		}
		var perSecond, underWay float64
		for moves := 1; moves <= atOnce; moves++ {
			each := r.bytes / r.replicas / rate * (1 + underWay)
			perSecond = float64(moves) / (float64(copies) * (each + moveSeconds))
			underWay = perSecond * each
		}
		seconds, copying = seconds+r.replicas/perSecond, copying+r.bytes/rate
	}
	return seconds, copying
}

func rate(l transfer.Limit) float64 { return float64(cmp.Or(l.BytesPerSecond, assumedRate)) }

func describeRate(l transfer.Limit) string {
	if l.BytesPerSecond == 0 {
		return "without a limit, for which " + size(assumedRate) + " a second is assumed"
	}
	return size(l.BytesPerSecond) + " a second"
}
