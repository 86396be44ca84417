package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/latch"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// orphanRows is how many own rows one write deletes. So many of the longest keys fit a log entry.
const orphanRows = 512

// DeleteRange removes the locks, versions and marks of the keys in [start, end); an empty bound is
// unbounded. Both bounds must be in the region. It is neither atomic nor a transaction: readers at
// any time lose the keys, and after an error the caller must repeat it.
//
// It may be cut short anywhere, and other writes then follow. So its steps never leave a lock or a
// version without its long value:
//
//  1. It deletes the locks, under their latches. Their transactions can no longer commit here.
//  2. It deletes the versions and front rows, as one range.
//  3. It deletes the own rows that nothing leads to any more, under their latches. The long value
//     of a transaction that came meanwhile stays.
//
// The writes of the first two steps raise the reset time (reset_time.go). A lock may belong to a
// transaction that has committed at its primary key, so its deletion can lose a version too.
//
// The locks outside the range may depend on the deleted rows, so a store uses [KV.DeleteRangeAfter].
func (kv *KV) DeleteRange(ctx context.Context, ref region.Ref, start, end []byte) error {
	return kv.DeleteRangeAfter(ctx, ref, start, end, nil)
}

// DeleteRangeAfter is like DeleteRange, but first calls finish, unless that is nil, to end the
// transactions that have written to the range. No key of the range is prewritten between the start
// of that call and the deletion: such prewrites get a write conflict.
//
// If finish fails, nothing is deleted. The conflicts then continue for some seconds, so that the
// next attempt finds no new transactions.
func (kv *KV) DeleteRangeAfter(ctx context.Context, ref region.Ref, start, end []byte,
	finish func(ctx context.Context, ref region.Ref, start, end []byte) error) error {
	in, err := kv.fenceFor(ctx, ref, start, end)
	if in == nil {
		return err
	}

	retain := false
	kv.fences.add(in)
	defer func() { kv.fences.end(in, retain) }()

	// The prewrites that have not seen the fence hold their latches until they are applied.
	latched, err := kv.latches.AcquireRange(ctx, in.keys.From, in.keys.To)
	if err != nil {
		return err
	}
	latched.Release()

	if finish != nil {
		if err := finish(ctx, ref, start, end); err != nil {
			retain = true
			return err
		}
	}

	users := engine.Range{From: bytes.Clone(start), To: bytes.Clone(end)} // the flight may outlast the request
	hadLocks, err := kv.deleteLocks(ctx, ref, users, in)
	if err != nil {
		return err
	}
	if err := kv.deleteVersions(ctx, ref, users, in, hadLocks); err != nil {
		return err
	}
	return kv.deleteOrphans(ctx, ref, in.keys.From, in.keys.To)
}

// CheckRange returns the error with which DeleteRange would refuse a range, and changes nothing.
func (kv *KV) CheckRange(ctx context.Context, ref region.Ref, start, end []byte) error {
	_, err := kv.fenceFor(ctx, ref, start, end)
	return err
}

// CheckBounds returns an error if no region would accept the bounds of a range.
func (kv *KV) CheckBounds(start, end []byte) error {
	// Callers pass the bounds of regions, and a split may have named a key that is too long to be written.
	if longest, most := max(len(start), len(end)), 2*kv.limits.KeyBytes; longest > most {
		return request.Invalidf("bound of %d bytes is longer than %d", longest, most)
	}
	if len(end) > 0 && bytes.Compare(start, end) > 0 {
		return request.Invalidf("the range ends before its start key")
	}
	return nil
}

// fenceFor returns a fence that is not set yet, or nil for an empty range. It rejects a range that
// leaves the region, so that the caller cannot mistake a partial deletion for a complete one.
func (kv *KV) fenceFor(ctx context.Context, ref region.Ref, start, end []byte) (*fence, error) {
	if err := kv.CheckBounds(start, end); err != nil {
		return nil, err
	}
	view, err := kv.backend.Snapshot(ctx, ref, backend.Read{})
	if err != nil {
		return nil, err
	}
	defer view.Close()
	r, from, to := view.Region(), encodeBound(start), encodeBound(end)
	if err := request.CheckBegin(r, from, false); err != nil {
		return nil, err
	}
	if !region.ContainsEnd(r, to) {
		return nil, &region.KeyNotInRegion{Key: end, Region: r}
	}
	from, to, empty := request.Clip(r, from, to)
	if empty {
		return nil, nil
	}
	return &fence{leadership: leadershipOf(view), keys: engine.Range{From: from, To: to}}, nil
}

func (kv *KV) deleteLocks(ctx context.Context, ref region.Ref, users engine.Range, in *fence) (found bool, _ error) {
	for from := in.keys.From; ; {
		keys, _, err := kv.locksOf(ctx, ref, 0, from)
		keys = slices.DeleteFunc(keys, func(k percolator.Key) bool { return !in.keys.Contains(k.Stored) })
		if err != nil || len(keys) == 0 {
			return found, err
		}
		c := &command{keys: keys}
		c.decide = func(d *draft) (err error) {
			if d.view.Term() != in.term { // another leader may have accepted prewrites
				return &region.StaleCommand{Region: ref.Region}
			}
			for _, k := range keys {
				d.writes.Delete(engine.Lock, k.Stored)
			}
			c.flight, d.reset, err = kv.beginReset(ctx, d.view.Region(), users)
			return err
		}
		if err := kv.execute(ctx, ref, c); err != nil {
			return found, err
		}
		from, found = mvcc.After(keys[len(keys)-1].Stored), true
	}
}

// deleteVersions writes nothing if the range has none: every store of a region asks for the same
// range to be destroyed. It does write if the range had locks, because open watches learn of a
// deletion from this write.
func (kv *KV) deleteVersions(ctx context.Context, ref region.Ref, users engine.Range, in *fence, hadLocks bool) error {
	from, to, term := in.keys.From, in.keys.To, in.term
	view, err := kv.backend.Snapshot(ctx, ref, backend.Read{})
	if err != nil {
		return err
	}
	r := view.Region()
	it := view.Iterator(engine.Write, engine.IterOptions{Lower: from, Upper: to, KeyOnly: true})
	found, err := it.First(), it.Err()
	_ = it.Close() // Err has reported any failure
	view.Close()
	if err != nil || !found && !hadLocks {
		return err
	}

	// The latches precede the reset time, so that it is after the start of every transaction whose
	// rollback is deleted. They also replace the fence if the caller leaves during the write.
	latched, err := kv.latches.AcquireRange(ctx, from, to)
	if err != nil {
		return err
	}
	f, resetTime, err := kv.beginReset(ctx, r, users)
	if err != nil {
		latched.Release()
		return err
	}
	kv.appenders.endAll(ref.Region)
	change := &backend.Write{Ranges: []engine.Range{{CF: engine.Write, From: from, To: to}}, ResetTime: resetTime, Term: term}
	return request.Write(ctx, kv.backend, kv.env, ref, change, deletionGuard{f, latched})
}

// deletionGuard holds back the readers and the writers of a range.
type deletionGuard struct {
	flight  *flight
	latches *latch.RangeGuard
}

// Release implements request.Guard.
func (g deletionGuard) Release() {
	g.flight.Release()
	g.latches.Release()
}

func (kv *KV) deleteOrphans(ctx context.Context, ref region.Ref, from, to []byte) error {
	for {
		view, err := kv.backend.Snapshot(ctx, ref, backend.Read{})
		if err != nil {
			return err
		}
		rows, next, err := mvcc.ListOwn(view, from, to, orphanRows)
		view.Close()
		if err != nil || len(rows) == 0 {
			return err
		}
		keys := make([]percolator.Key, len(rows))
		for i := range rows {
			keys[i] = storedKey(rows[i].Key)
		}
		err = kv.change(ctx, ref, keys, func(r *mvcc.Reader, w *mvcc.Writes) error {
			for _, of := range rows {
				if err := r.DeleteOrphans(w, of); err != nil {
					return err
				}
			}
			return r.VerifyOrphans(rows[0].Key, rows[len(rows)-1].Key)
		})
		if err != nil {
			return err
		}
		from = next
	}
}
