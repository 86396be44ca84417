package feed

import (
	"bytes"
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/closedtime"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// oldLock is the age from which a lock is named to the client.
const oldLock = 1000 * base.Millisecond

// view is the rows of a replica, with its locks and a time for which it is closed.
type view struct {
	backend.Snapshot
	locks  memlock.View
	closed uint64
}

// view returns nil if a part cannot be read at the moment. It wakes no region.
func (w *Watch) view(ctx context.Context, p *part) (*view, error) {
	w.soon()
	r, found := w.feed.replica(p)
	if least := max(p.pass.upTo, 1); !found || r.Closed < least {
		w.await(r, least)
		return nil, nil
	}
	if access, err := w.Admit(r.Region); err != nil || access != Readable {
		return nil, err
	}
	v := &view{closed: r.Closed}
	ref := region.Ref{Region: r.Region.Id, Epoch: region.EpochOf(r.Region), Stale: true}
	rows, err := w.feed.o.Backend.Snapshot(ctx, ref, backend.Read{Index: r.Index, Fresh: func() { v.locks = w.feed.o.Locks.View() }})
	if err != nil {
		return nil, ctx.Err() // the replica has just changed
	}
	v.Snapshot = rows
	return v, nil
}

// resolved returns a time at or before which no version will appear in a part any more, or 0. It reads
// the closed time first: a transaction that commits by then has its version or its lock here, and commits
// after its start.
//
// A snapshot that has just begun may have removed a lock. The result is therefore valid only if the
// part's notes are complete afterwards, and resolvedInView is for callers that do not check this.
func (w *Watch) resolved(ctx context.Context, p *part, r closedtime.Replica) (uint64, error) {
	if w.Raw {
		return r.Closed, nil
	}
	if locks := w.feed.o.Locks.View(); locks.Complete(p.from, p.to) {
		return w.below(r.Closed, oldestInMemory(locks, p)), nil
	}
	return w.resolvedInView(ctx, p)
}

func (w *Watch) resolvedInView(ctx context.Context, p *part) (uint64, error) {
	v, err := w.view(ctx, p)
	if v == nil {
		return 0, err
	}
	defer v.Close()
	switch {
	case w.Raw:
		return v.closed, nil
	case v.locks.Complete(p.from, p.to):
		return w.below(v.closed, oldestInMemory(v.locks, p)), nil
	}
	oldest, err := oldestInEngine(v, p)
	return w.below(v.closed, oldest), err
}

// below returns the resolved time for a closed time and the oldest lock. It names old locks once a second.
func (w *Watch) below(closed uint64, oldest memlock.Lock) uint64 {
	if oldest.Key == nil {
		return closed
	}
	if o := &w.out; oldest.Start+oldLock < closed && w.feed.o.Env.Now().Sub(o.lockedAt).Abs() > idleStep-busyStep {
		o.response.Locks = append(o.response.Locks, &feedpb.Lock{Key: w.userKey(oldest.Key), Start: oldest.Start})
		o.size, o.namesLocks = o.size+itemBytes+len(oldest.Key), true
	}
	return min(closed, oldest.Start)
}

// oldestInMemory returns a part's oldest lock, or none. Pessimistic locks do not count, because a commit
// time is chosen only after the prewrite has replaced them.
func oldestInMemory(locks memlock.View, p *part) (oldest memlock.Lock) {
	if locks.Len() == 0 {
		return oldest
	}
	if start, found := locks.Oldest(p.from, p.to); found {
		locks.OfTransaction(start, p.from, p.to, func(l memlock.Lock) bool {
			oldest = l
			return l.Kind == mvcc.Pessimistic
		})
	}
	return oldest
}

func oldestInEngine(rows engine.Snapshot, p *part) (oldest memlock.Lock, err error) {
	it := rows.Iterator(engine.Lock, engine.IterOptions{Lower: p.from, Upper: p.to, Verify: true})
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
