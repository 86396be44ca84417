package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// stores observes each store. What a store last reported counts only while it is up.
func (o *observer) stores() {
	var worst extpb.Vitals // every replica of an inconsistent region reports it
	var low []*cluster.Store
	for i := range o.Health.Stores {
		judged := &o.Health.Stores[i]
		s := o.View.Store(judged.ID)
		switch {
		case judged.Down():
			o.down(judged)
		case s != nil && s.Stats != nil:
			o.disk(judged, s)
			if !judged.DiskFull && float64(s.Stats.Available) < placement.LowSpace*float64(s.Stats.Capacity) {
				low = append(low, s)
			}
			if v := extpb.StoreStats(s.Stats).Vitals(); v.Inconsistent > worst.Inconsistent {
				worst = v
			}
		}
	}
	o.lowOnSpace(low)
	if worst.Inconsistent > 0 {
		o.add(inconsistent, theCluster, fmt.Sprintf("flotilla region show %d", worst.InconsistentRegion),
			"the replicas of at least %s differ and no majority agrees, so you must choose the right replica; begin with region %d",
			count(worst.Inconsistent, "region", "regions"), worst.InconsistentRegion)
	}
}

func showStore(id uint64) string { return fmt.Sprintf("flotilla store show %d", id) }

func (o *observer) down(s *health.Store) {
	text := fmt.Sprintf("store %d", s.ID)
	if s.Addr != "" {
		text += " at " + s.Addr
	}
	switch {
	case s.State == health.Stopping:
		text += " has stopped"
	case s.NoScheduler:
		text += " runs, but its heartbeats do not arrive"
	default:
		text += " does not answer"
	}
	if s.Repair != "" {
		text += "; " + s.Repair
	}
	o.add(storeDown, theStore(s.ID), showStore(s.ID), "%s", text).host = hosts.NameOf(s.Addr)
}

// disk observes the space, the speed and the damage of a store that is up.
func (o *observer) disk(judged *health.Store, s *cluster.Store) {
	id, stats := judged.ID, s.Stats
	if judged.DiskFull {
		o.add(diskFull, theStore(id), showStore(id), "store %d rejects writes because its disk is full, so enlarge the disk, add a store or delete data", id)
	} else {
		o.filling(s)
	}
	switch {
	case judged.Busy:
		o.add(storeSlow, theStore(id), showStore(id), "store %d is slow: a write to its disk has taken as long as an election, so check the disk", id)
	case o.View.Slow(id):
		o.add(storeSlow, theStore(id), showStore(id), "store %d is slow, with a score of %d out of 100: its disk is slow, or clients write more than it can take", id, stats.SlowScore)
	case replica.Weakness(o.View.Now, s)&fitness.SlowDisk != 0:
		o.add(storeSlow, theStore(id), showStore(id), "store %d is slow: its syncs have taken much longer than those of other stores, so check the disk", id)
	}
	if damaged := Damaged(s); len(damaged) > 0 {
		replicas := fmt.Sprint("its damaged replica of region ", damaged[0])
		if len(damaged) > 1 {
			replicas = fmt.Sprintf("%d damaged replicas, including that of region %d", len(damaged), damaged[0])
		}
		o.add(quarantined, theStore(id), fmt.Sprintf("flotilla explain region %d", damaged[0]),
			"store %d has quarantined %s, so check its disk", id, replicas)
	}
}

// Damaged returns the regions whose replicas on a store are quarantined. If there are none, it returns
// that of a replica which was replaced a moment ago, perhaps between two heartbeats.
func Damaged(s *cluster.Store) []uint64 {
	if s.Stats == nil || len(s.Stats.DamagedRegionsId) > 0 {
		return s.Stats.GetDamagedRegionsId()
	}
	if region := extpb.StoreStats(s.Stats).Vitals().Quarantined; region != 0 {
		return []uint64{region}
	}
	return nil
}

// lowOnSpace observes some stores together, because balancing lets them fill at the same rate.
func (o *observer) lowOnSpace(stores []*cluster.Store) {
	if len(stores) == 0 {
		return
	}
	least := slices.MinFunc(stores, func(a, b *cluster.Store) int { return cmp.Compare(a.Stats.Available, b.Stats.Available) })
	o.add(diskLow, theCluster, "flotilla store list", "%s low on space, with as little as %v of %v available on store %d", count(len(stores), "store is", "stores are"),
		quantity.Size(least.Stats.Available).Rounded(), quantity.Size(least.Stats.Capacity).Rounded(), least.Meta.Id)
}

// slowestMove is how long a drain may take for one replica while something moves.
const slowestMove = 10 * time.Minute

// drains observes every unfinished drain. The observation begins again whenever the store has fewer
// replicas than ever, so only one that stands still lasts long enough to be listed. The present
// number would not do, because splits raise it.
func (o *observer) drains() {
	for _, d := range o.Drains {
		if d.Left == 0 {
			continue
		}
		command, cause := fmt.Sprintf("flotilla explain store %d", d.Store), cmp.Or(d.WaitsFor, "no move has begun")
		if d.Paused {
			command, cause = "flotilla plan resume", "an administrator has paused its plan"
		}
		seen := o.add(drainStalled, theStore(d.Store), command,
			"the removal of store %d makes no progress, with %s left: %s", d.Store, count(d.Left, "replica", "replicas"), cause)
		if seen.detail = strconv.Itoa(o.fewest[d.Store]); d.Moving {
			seen.after = slowestMove
		}
	}
}
