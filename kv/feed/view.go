package feed

import (
	"bytes"
	"context"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// view is a snapshot of a replica's rows and locks. Every transaction that commits there at or
// below closed has its version or its lock in the view. A view is kept for one page at most.
type view struct {
	backend.Snapshot
	locks  memlock.View
	closed uint64
}

// openView returns a view that is closed for the span's pass, if there is one. If the span cannot
// be read at the moment, it returns nil without an error, and the next step comes soon. It is a
// stale read, so it wakes no region.
func (w *Watch) openView(ctx context.Context, s *span) (*view, error) {
	w.retrySoon()

	// After a split or a merge, a region has no closed time for a moment.
	r, found := w.feed.replica(s)
	minClosed := max(s.pass.upTo, 1)
	if !found || r.Closed < minClosed {
		w.requestClosedTime(r, minClosed)
		return nil, nil
	}
	if access, err := w.Admit(r.Region); err != nil || access != Readable {
		return nil, err
	}

	v := &view{closed: r.Closed}
	ref := region.Ref{Region: r.Region.Id, Epoch: region.EpochOf(r.Region), Stale: true}
	read := backend.Read{Index: r.Index, Fresh: func() { v.locks = w.feed.opts.Locks.View() }}
	rows, err := w.feed.opts.Backend.Snapshot(ctx, ref, read)
	if err != nil {
		return nil, ctx.Err() // the replica has just changed
	}
	v.Snapshot = rows
	return v, nil
}

// resetTime returns the time of the last range deletion in the view's region, or 0.
func (v *view) resetTime() uint64 {
	if rows, ok := v.Snapshot.(interface{ ResetTime() uint64 }); ok {
		return rows.ResetTime()
	}
	return 0
}

// deletedAfter is like resetTime for only the keys in [key, end), where an empty end is no bound.
// It may ignore the deletions at or below after.
func (v *view) deletedAfter(key []byte, after uint64) (at uint64, end []byte) {
	rows, ok := v.Snapshot.(interface {
		DeletedAfter(key []byte, after uint64) (uint64, []byte)
	})
	if !ok {
		return v.resetTime(), nil
	}

	at, end = rows.DeletedAfter(key, after)
	if len(end) == 0 {
		return at, nil
	}

	// A slice must end at a key. The bound of deleted locks lies just after one.
	switch decoded, ok := mvcc.DecodeKey(end); {
	case !ok:
		return v.resetTime(), nil
	case !bytes.Equal(mvcc.EncodeKey(decoded), end):
		return at, nextEncodedKey(end)
	}
	return at, end
}
