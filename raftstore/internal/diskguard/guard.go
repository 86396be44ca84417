package diskguard

import (
	"log/slog"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Options connect a Guard to its store. The guard is off without FreeSpace or Reserve.
type Options struct {
	StoreID   uint64
	Reserve   int64                  // bytes
	FreeSpace func() (uint64, error) // may be slow
	Changed   func()                 // is called after the level has changed; must not block

	Logger *slog.Logger
	Level  prometheus.Gauge
	Busy   *prometheus.CounterVec // rejected requests, by limit
}

// Guard knows how full the disk is. It is a loop of its own, because a failing disk may be slow to
// report its free space, and the ticker must not wait.
type Guard struct {
	options Options
	loop.Signal
	asked atomic.Bool
	level atomic.Int32 // of the constants below
}

// The levels of a disk.
const (
	HasRoom int32 = iota
	Low
	Critical
	Full
)

// New returns a Guard that assumes room until its first check.
func New(o Options) *Guard { return &Guard{options: o, Signal: loop.NewSignal()} }

// Stop implements loop.Loop. No request waits for a Guard.
func (g *Guard) Stop() {}

// Level returns the level that the last check has found.
func (g *Guard) Level() int32 { return g.level.Load() }

// off reports whether the guard is disabled.
func (g *Guard) off() bool {
	return g.options.FreeSpace == nil || g.options.Reserve == 0
}

// Ask schedules a check of the free space.
func (g *Guard) Ask() {
	if !g.off() {
		g.asked.Store(true)
		g.Wake()
	}
}

// Step checks the free space, if Ask has been called.
func (g *Guard) Step() bool {
	if !g.asked.Swap(false) {
		return false
	}
	free, err := g.options.FreeSpace()
	if err != nil {
		g.options.Logger.Warn("cannot read the free disk space", "err", err)
		return true
	}
	level, reserve := levelOf(free, uint64(g.options.Reserve)), g.options.Reserve
	before := g.level.Swap(level)
	g.options.Level.Set(float64(level))
	if level != before {
		g.options.Changed()
	}
	switch {
	case level > before:
		g.options.Logger.Error("disk is almost full: writes are refused; free some space or add a store", "free", free, "reserve", reserve, "critical", level >= Critical)
	case level < before:
		g.options.Logger.Info("disk has room again", "free", free, "reserve", reserve, "writes", level == HasRoom)
	}
	return true
}

// levelOf returns the level of a disk with that many free bytes.
func levelOf(free, reserve uint64) int32 {
	switch {
	case free < reserve/8:
		return Full
	case free < reserve/5*2:
		return Critical
	case free < reserve:
		return Low
	}
	return HasRoom
}

// Scarce reports whether the disk is below the reserve, and whether it has room for a flush.
func (g *Guard) Scarce() (scarce, fits bool) {
	level := g.level.Load()
	return level >= Low, level < Full
}

// Admit returns DiskFull if this store or the region's majority has no room for a write of ops.
func (g *Guard) Admit(r *metapb.Region, stores *peer.Stores, ops []engine.Op, needed bool) error {
	full, refusing := uint64(0), Low
	switch {
	case onlyDeletes(ops):
		refusing = Full
	case needed:
		refusing = Critical
	}
	if g.level.Load() >= refusing {
		full = g.options.StoreID
	} else if stores.Disk >= refusing {
		full = fullMajority(r, stores, refusing)
	}
	if full == 0 {
		return nil
	}
	g.options.Busy.WithLabelValues("disk").Inc()
	return &region.DiskFull{Store: full}
}

func onlyDeletes(ops []engine.Op) bool {
	for i := range ops {
		if !ops[i].Delete {
			return false
		}
	}
	return true
}

// fullMajority returns 0 if the disks of a majority of r's voters are below level.
// Otherwise it returns the store of a voter at or above level.
func fullMajority(r *metapb.Region, stores *peer.Stores, level int32) (store uint64) {
	voters, roomy := 0, 0
	for _, p := range r.GetPeers() {
		switch {
		case p.Role == metapb.PeerRole_Learner:
			continue
		case stores.Of(p.StoreId).Disk >= level:
			store = p.StoreId
		default:
			roomy++
		}
		voters++
	}
	if roomy > voters/2 {
		return 0
	}
	return store
}

// Drops reports whether to drop m because the disk is critical and the region may manage
// without this replica. The guard keeps in declined, which belongs to the replica, the first index
// of the last append that met a critical disk.
func (g *Guard) Drops(m *eraftpb.Message, declined *atomic.Uint64) bool {
	if g.level.Load() < Critical || len(m.GetEntries()) == 0 {
		return false
	}
	first := m.Entries[0].Index
	again := declined.Swap(first) == first
	return !again || m.Commit >= first
}
