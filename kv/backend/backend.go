package backend

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Backend reads and writes regions.
type Backend interface {
	// Snapshot returns a linearizable view of the region, which shows every write
	// acknowledged before the call. The caller must close it. Once ctx is done, the view's
	// iterators fail with the context's error.
	Snapshot(ctx context.Context, ref region.Ref, o Read) (Snapshot, error)

	// Write replicates w and returns when it has been applied here. It is atomic.
	// region.Undetermined and context errors mean that it may still be applied.
	Write(ctx context.Context, ref region.Ref, w *Write) error

	// Submit is an asynchronous Write. It calls done once, on any goroutine, when the
	// outcome is known. done must not block.
	//
	// The outcome is region.Undetermined if this store has stopped leading and cannot learn
	// more. The caller may release its latches even then: the write is applied or lost before
	// this store gives the next view as the leader.
	Submit(ref region.Ref, w *Write, done func(error))

	// OnLead registers f, which is called when this store becomes a region's leader, and
	// with term 0 when it stops leading. A new term implies that all earlier ones have
	// ended. f must not block.
	OnLead(f func(region, term uint64))
}

// Read holds optional requirements for a Snapshot. The zero value adds none.
type Read struct {
	// Index, if not 0, is a log index that the view must include. The region's leader
	// supplied it for this read, so a follower need not ask the leader again. A stale
	// read that has one needs no leader, and fails if the index is not applied.
	Index uint64

	// Fresh is called after all writes acknowledged before Snapshot are applied here, and
	// before the view is taken. The in-memory rows that it reads are therefore no older
	// than the call and no newer than the view. If it is called several times, the last
	// call belongs to the view. It must not block.
	Fresh func()

	// ForWrite means that the view prepares a write. Its rows do not count as read load.
	ForWrite bool
}

// Snapshot is a view of one region. It exposes the whole engine, so the caller must keep
// to the region's bounds.
//
// The views of both backends also have the method ResetTime() uint64, which is to Write.ResetTime
// what Floor is to Write.Floor. A wrapper must pass it on. It should also pass on the method
// DeletedAfter of a replicated view, without which a watch resets whole regions.
type Snapshot interface {
	engine.Snapshot
	Region() *metapb.Region // as of the view
	Term() uint64           // under which it was taken; a conditional write carries it

	// Floor returns at least the floor of every write whose effects the view shows, and no
	// floor that is not committed. It does not read the engine.
	Floor() uint64
}

// Write is one replicated change: either ranges to delete, or anything else.
type Write struct {
	Batch  engine.Batch
	Ranges []engine.Range

	// Unchanged are conditional deletes, which precede the batch. Each deletes its row if the
	// stored value begins with Value when the write is applied. Op.Delete is ignored.
	Unchanged []engine.Op

	// Floor, if it is above the region's floor, becomes the floor, atomically with the rest of
	// the write. Every part of a split inherits the floor, and a merge takes the larger one.
	// A write may have only a floor.
	Floor uint64

	// ResetTime, if it is above the region's reset time, becomes the reset time before the rest of
	// the write has any effect. Splits and merges treat it like the floor. It may accompany Ranges.
	ResetTime uint64

	// Term, when not 0, makes the write conditional: it is refused with
	// region.StaleCommand unless the leader proposes it in exactly this term, the
	// term of the Snapshot the decision was read from (compare-and-swap).
	Term uint64

	// Link, if it is set, makes the write conditional on the one before it in a region.Chain. Term
	// must be set too.
	Link region.Link

	// Needed admits the write when disks are almost full, up to a stricter limit. It is
	// for writes that other requests wait for, such as the removal of a lock.
	Needed bool

	// Trace, if not nil, is the trace of the request that waits for the write.
	Trace *phase.Trace
}
