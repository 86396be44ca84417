package replica

import (
	"time"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Weakness returns why a store should not lead, or 0 if it may or is nil. Everything in the
// scheduler that chooses a leader asks it, mostly through placement.Forecast.CannotLead.
func Weakness(now time.Time, s *cluster.Store) fitness.Weakness {
	if s == nil {
		return 0
	}

	// The heartbeat has arrived, so its sender has found the scheduler again.
	w := fitness.Weakness(extpb.StoreStats(s.Stats).Weakness()) &^ fitness.NoScheduler
	if s.LacksScheduler(now) {
		w |= fitness.NoScheduler
	}

	// Stores of all releases report these. The reserve does not count as available.
	if s.Stats.GetCapacity() > 0 && s.Stats.GetAvailable() == 0 {
		w |= fitness.FullDisk
	}
	if s.Slow() {
		w |= fitness.SlowDisk
	}
	return w
}

// Writes reports whether a majority can depend on a store's disk.
func Writes(now time.Time, s *cluster.Store) bool {
	return Weakness(now, s)&(fitness.FullDisk|fitness.StalledDisk) == 0
}
