package raftstore

import (
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// diskGuard keeps a store from filling its disk. The first failed write stops the store,
// and without room for a flush it could not restart.
//
//   - Below Config.DiskReserve the store rejects clients' writes with DiskFull. It still
//     accepts reads, writes with Write.Needed, deletions and all admin commands.
//   - Stores exchange their disk levels (package liveness). If the voters with room are not
//     a majority, the region's leader rejects writes in the same way, even if its own disk
//     has room.
//   - Below two fifths of the reserve the store also rejects needed writes, and drops
//     entries from other stores. A majority continues without this replica, which catches
//     up later. An uncommitted entry that arrives again is accepted: the region needs this
//     replica, and could not even commit a deletion without it.
//   - Below an eighth the store also rejects deletions, which take space before they free any.
//
// Below the reserve the Raft log also gives back what it can (worker.LogKeeper, logNaps).
//
// The guard is a loop of its own, because a failing disk may be slow to report its free
// space, and the ticker must not wait.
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

// off reports whether the guard is disabled.
func (g *diskGuard) off() bool {
	return g.store.options.FreeSpace == nil || g.store.config.DiskReserve == 0
}

// ask schedules a check of the free space.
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
		g.store.logger.Warn("cannot read the free disk space", "err", err)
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
		g.store.logger.Error("disk is almost full: writes are refused; free some space or add a store", "free", free, "reserve", reserve, "critical", level >= diskCritical)
	case level < before:
		g.store.logger.Info("disk has room again", "free", free, "reserve", reserve, "writes", level == diskHasRoom)
	}
	return true
}

// diskLevel returns the level of a disk with that many free bytes.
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

// scarce reports whether the disk is below the reserve, and whether it has room for a flush.
func (g *diskGuard) scarce() (scarce, fits bool) {
	level := g.level.Load()
	return level >= diskLow, level < diskFull
}

// logNaps returns the members that must compact their logs at this tick, even if they hibernate.
// Their usual turn may be minutes away. The disk of another store counts too, because a follower
// compacts only what its leader has proposed.
func (w *raftWorker) logNaps() (due []*member) {
	s := w.store
	if w.naps%s.config.ticks(s.config.LogGCInterval) != 0 || max(s.disk.level.Load(), w.out.Stores.Disk) < diskLow {
		return nil
	}
	for _, m := range w.members {
		if log, ok := s.options.Log.Region(m.region); ok && log.Bytes() >= peer.CutBytes {
			due = append(due, m)
		}
	}
	return due
}

// admit returns DiskFull if this store or the region's majority has no room for w.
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

// drops reports whether to drop m because the disk is critical and the region may manage
// without this replica.
func (g *diskGuard) drops(to *member, m *eraftpb.Message) bool {
	if g.level.Load() < diskCritical || len(m.GetEntries()) == 0 {
		return false
	}
	first := m.Entries[0].Index
	again := to.declined.Swap(first) == first
	return !again || m.Commit >= first
}
