package feed

import (
	"bytes"
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// reportLockAge is the age from which a lock is reported to the client.
const reportLockAge = 1000 * base.Millisecond

// resolvedTime returns a time at or below which no more versions will appear in a span, or 0 if it
// cannot tell now. It usually reads only memory, so an idle watch costs the engine nothing.
//
// The closed time in r must be read before the locks. A transaction that commits by that time then
// has its version or its lock on this replica. If it has the lock, it commits above the lock's
// start. The smaller of the closed time and the oldest start is therefore resolved (invariant 1).
//
// A Raft snapshot that has just begun may have removed a lock without its version. It drops the
// queue first, so the result is valid only if the span's queue is active afterwards. Callers that
// do not check this must use resolvedTimeInView.
func (w *Watch) resolvedTime(ctx context.Context, s *span, r closedtime.Replica) (uint64, error) {
	if w.Raw {
		return r.Closed, nil
	}
	if locks := w.feed.opts.Locks.View(); locks.Complete(s.from, s.to) {
		return w.limitByLock(r.Closed, oldestLockInMemory(locks, s)), nil
	}
	return w.resolvedTimeInView(ctx, s)
}

// resolvedTimeInView calculates the resolved time from a view, which never shows half a snapshot.
func (w *Watch) resolvedTimeInView(ctx context.Context, s *span) (uint64, error) {
	v, err := w.openView(ctx, s)
	if v == nil {
		return 0, err
	}
	defer v.Close()

	if w.Raw {
		return v.closed, nil
	}
	if v.locks.Complete(s.from, s.to) {
		return w.limitByLock(v.closed, oldestLockInMemory(v.locks, s)), nil
	}

	// The lock table does not hold all locks of the span.
	oldest, err := oldestLockInEngine(v, s)
	return w.limitByLock(v.closed, oldest), err
}

// limitByLock returns the resolved time for a closed time and a span's oldest lock, whose key is
// nil if there is none. It also reports an old lock.
func (w *Watch) limitByLock(closed uint64, oldest memlock.Lock) uint64 {
	if oldest.Key == nil {
		return closed
	}
	if oldest.Start+reportLockAge < closed {
		w.reportLock(oldest)
	}
	return min(closed, oldest.Start)
}

// reportLock adds a lock to the response, about once a second. Its owner may have died, and the
// span then cannot advance until a client resolves the lock.
func (w *Watch) reportLock(l memlock.Lock) {
	out := &w.out
	if w.feed.opts.Env.Now().Sub(out.locksReportedAt).Abs() <= idleInterval-busyInterval {
		return
	}

	out.response.Locks = append(out.response.Locks, &feedpb.Lock{Key: w.userKey(l.Key), Start: l.Start})
	out.size += itemBytes + len(l.Key)
	out.reportsLocks = true
}

// oldestLockInMemory returns a span's oldest lock, or the zero value. Pessimistic locks do not
// count, because a commit time is chosen only after the prewrite has replaced them.
func oldestLockInMemory(locks memlock.View, s *span) (oldest memlock.Lock) {
	if locks.Len() == 0 {
		return oldest
	}
	if start, found := locks.Oldest(s.from, s.to); found {
		locks.OfTransaction(start, s.from, s.to, func(l memlock.Lock) (more bool) {
			oldest = l
			return l.Kind == mvcc.Pessimistic
		})
	}
	return oldest
}

// oldestLockInEngine is like oldestLockInMemory, but sets only the lock's key and start.
func oldestLockInEngine(rows engine.Snapshot, s *span) (oldest memlock.Lock, err error) {
	it := rows.Iterator(engine.Lock, engine.IterOptions{Lower: s.from, Upper: s.to, Verify: true})
	defer func() { err = cmp.Or(err, it.Close()) }()

	for ok := it.First(); ok; ok = it.Next() {
		stored, err := it.Value()
		if err != nil {
			return oldest, err
		}
		l, err := mvcc.DecodeLock(it.Key(), stored)
		if err != nil {
			return oldest, err
		}

		if l.Kind != mvcc.Pessimistic && (oldest.Key == nil || l.Start < oldest.Start) {
			oldest = memlock.Lock{Key: bytes.Clone(it.Key()), Start: l.Start}
		}
	}
	return oldest, it.Err()
}
