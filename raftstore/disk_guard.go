package raftstore

import (
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// diskGuard keeps a store from filling its disk, since the first write that fails
// ends it, and without room for a flush it could not start again.
//
//   - Below the reserve (Config.DiskReserve) clients' writes are refused with DiskFull.
//     Reads go on, and so do the writes that others wait for (Write.Needed), deletions, and
//     every administrative command, such as a cut of the log, a change of members, a
//     transfer of leadership.
//   - Stores tell each other (liveness.go). When a majority of a region's replicas is on
//     such stores, its leader refuses writes in the same way, whatever room it has itself.
//   - Below two fifths of it needed writes are refused, too, and entries that other stores
//     send are dropped, as if lost. A majority goes on without this replica, which catches up later. An entry
//     that comes again and is not committed yet is taken: the region needs this replica,
//     and nothing that makes room could be committed without it.
//   - Below an eighth deletions are refused, too: they need room before they make some.
//
// It is a loop: asking for the free space may take a while on a sick disk, and the
// ticker must not wait.
type diskGuard struct {
	store *Store
	loop.Signal
	asked atomic.Bool
	level atomic.Int32 // of the constants below
}

const (
	diskHasRoom int32 = iota
	diskLow
	diskCritical
	diskFull
)

func newDiskGuard(s *Store) *diskGuard { return &diskGuard{store: s, Signal: loop.NewSignal()} }

func (g *diskGuard) Stop() {}

// off says that nobody tells this store of its disk, or that nothing is reserved.
func (g *diskGuard) off() bool {
	return g.store.options.FreeSpace == nil || g.store.config.DiskReserve == 0
}

// ask has the free space looked at soon.
func (g *diskGuard) ask() {
	if !g.off() {
		g.asked.Store(true)
		g.Wake()
	}
}

func (g *diskGuard) Step() bool {
	if !g.asked.Swap(false) {
		return false
	}
	free, err := g.store.options.FreeSpace()
	if err != nil {
		g.store.logger.Warn("free space is not known", "err", err)
		return true
	}
	level, reserve := diskLevel(free, uint64(g.store.config.DiskReserve)), g.store.config.DiskReserve
	before := g.level.Swap(level)
	g.store.metrics.diskFull.Set(float64(level))
	if level != before {
		g.store.ReportStore()
	}
	switch {
	case level > before:
		g.store.logger.Error("disk is almost full: writes are refused", "free", free, "reserve", reserve, "critical", level >= diskCritical)
	case level < before:
		g.store.logger.Info("disk has room again", "free", free, "reserve", reserve, "writes", level == diskHasRoom)
	}
	return true
}

// diskLevel is how full a disk with so many free bytes is.
func diskLevel(free, reserve uint64) int32 {
	switch {
	case free < reserve/8:
		return diskFull
	case free < reserve/5*2:
		return diskCritical
	case free < reserve:
		return diskLow
	}
	return diskHasRoom
}

// admit refuses a write to a region when it needs more room than there is.
func (g *diskGuard) admit(r *metapb.Region, w *Write) error {
	full, refusing := uint64(0), diskLow
	switch {
	case onlyDeletes(w):
		refusing = diskFull
	case w.Needed:
		refusing = diskCritical
	}
	if g.level.Load() >= refusing {
		full = g.store.options.StoreID
	} else if stores := g.store.liveness.Stores(); stores.Disk >= refusing {
		full = fullMajority(r, stores, refusing)
	}
	if full == 0 {
		return nil
	}
	g.store.metrics.busy.WithLabelValues("disk").Inc()
	return &region.DiskFull{Store: full}
}

func onlyDeletes(w *Write) bool {
	for i := range w.Ops {
		if !w.Ops[i].Delete {
			return false
		}
	}
	return true
}

// fullMajority names a store whose disk is at the level or above it, if so many of a
// region's voters are on such stores that the others are no majority; 0 if they are one.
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

// drops says whether a message would write too much, and the region can do without.
func (g *diskGuard) drops(to *member, m *eraftpb.Message) bool {
	if g.level.Load() < diskCritical || len(m.GetEntries()) == 0 {
		return false
	}
	first := m.Entries[0].Index
	again := to.declined.Swap(first) == first
	return !again || m.Commit >= first
}
