package txn

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A range deletion also removes the records of commits and rollbacks. So a transaction that began
// before a key was deleted can no longer prewrite that key.
//
// For example, T has locked x, and the prewrite of its primary key p is delayed. A reader rolls T
// back on p and then on x, and a deletion removes the record on p. If the prewrite now succeeded, T
// would commit without x. The reset time prevents that, on every later leader too.

// deletedSince reports whether a range deletion after start may have covered any of the keys from
// first to last.
func (kv *KV) deletedSince(view backend.Snapshot, start uint64, first, last percolator.Key) bool {
	// This is the usual case, and needs no allocation.
	if v, ok := view.(interface{ ResetTime() uint64 }); ok && v.ResetTime() <= start {
		return false
	}
	return kv.deletedAfter(view, first.Stored, mvcc.After(last.Stored), start) != 0
}

// metDeletion interrupts a prewrite that may not write a key. KV.Prewrite passes it to abort.
type metDeletion struct {
	key     []byte
	deleted bool // otherwise the key is only behind a fence
}

func (*metDeletion) Error() string { return "the key is in a range that is deleted" }
func (*metDeletion) Unwrap() error { return ErrApart }

// checkDeletions returns *metDeletion if the prewrite would write a key that is behind a fence, or
// that was deleted since the transaction began.
func (c *prewrite) checkDeletions(d *draft) error {
	start := c.request.Start
	fenced := c.kv.fences.in(d.view)
	anyDeleted := c.kv.deletedSince(d.view, start, c.keys[0], c.keys[len(c.keys)-1])
	if len(fenced) == 0 && !anyDeleted {
		return nil
	}

	for i, k := range c.keys {
		deleted := anyDeleted && c.kv.deletedSince(d.view, start, k, k)
		behindFence := slices.ContainsFunc(fenced, func(r engine.Range) bool { return r.Contains(k.Stored) })
		if !deleted && !behindFence || c.request.Mutations[i].Op == percolator.CheckNotExists {
			continue
		}

		lock, locked, err := d.reader.Lock(k.Stored)
		if err != nil {
			return err
		}
		if !locked || lock.Start != start || lock.Kind == mvcc.Pessimistic {
			return &metDeletion{key: k.User, deleted: deleted}
		}
	}
	return nil
}

// abort rolls a transaction back on the key at which it has met a deletion, and returns the error
// for its client.
//
// The transaction must not wait instead: it may hold a lock that the deletion waits for. The record
// is needed because clients take a conflict as final, while a fence can end without a deletion.
func (kv *KV) abort(ctx context.Context, ref region.Ref, p *percolator.Prewrite, met *metDeletion) error {
	found, err := kv.CheckSecondaries(ctx, ref, p.Start, [][]byte{met.key})
	if err != nil {
		return err
	}

	// Another copy of the request has written the key meanwhile.
	if found.Commit != 0 || len(found.Locks) > 0 {
		return &region.StaleCommand{Region: ref.Region}
	}

	// An earlier attempt may have committed the transaction in one round. After a conflict, the
	// client would then run the transaction a second time.
	if met.deleted && p.Retry && (p.Protocol != percolator.TwoPhase || p.MaxCommit != 0) {
		return &phrase.ErasedError{Start: p.Start}
	}

	return percolator.KeyErrors{&percolator.WriteConflict{
		Start: p.Start, ConflictStart: p.Start, ConflictCommit: p.Start,
		Key: met.key, Primary: p.Primary, RolledBack: true,
	}}
}
