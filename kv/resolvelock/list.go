package resolvelock

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"

	"github.com/flotillakv/flotilla/internal/base"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// The most memory of a list, and that of a span apart from its keys.
const maxListBytes, spanBytes = 32 << 20, 128

// span is the user keys [from, to) that hold the locks of a transaction in one region.
type span struct {
	start    kv.Timestamp // 0 for all transactions
	from, to []byte
	ended    atomic.Bool
}

// lockList covers all remaining locks of the transactions that commit by some time. A scan of locks
// counts as a read, so a transaction that locks a key behind it commits later. A complete list does
// not change.
type lockList struct {
	at       kv.Timestamp
	spans    []*span
	bytes    int
	next     []byte // the first key that has not been scanned
	complete bool
}

var errManyLocks = &obstacle{"while so many transactions hold locks: see flotilla txn locks", errors.New("the list is full")}

// listLocks returns a complete list for the commits that the caller has seen, up to newest. A
// failure keeps the progress, because a large cluster takes longer than one request may.
// REQUIRES: now was allocated after the caller saw those commits.
func (f *Finisher) listLocks(ctx context.Context, c *kv.Client, newest, now kv.Timestamp) (*lockList, error) {
	if err := f.listing.Acquire(ctx); err != nil {
		return nil, err
	}
	defer f.listing.Release()

	if f.list == nil || f.list.at < newest {
		f.list = &lockList{at: now}
	}
	for !f.list.complete {
		end, err := f.endOfRegion(ctx, f.list.next)
		if err == nil {
			err = f.list.extend(ctx, c, end, now)
		}
		if errors.Is(err, errManyLocks) {
			f.list = nil // the next attempt may find fewer
		}
		if err != nil {
			return nil, err
		}
	}
	return f.list, nil
}

// endOfRegion returns the end of the region of a user key, which is empty for the last region. It
// only divides the work, so it may be stale.
func (f *Finisher) endOfRegion(ctx context.Context, key []byte) ([]byte, error) {
	r, _, err := locator{scheduler: f.o.Scheduler}.Region(ctx, mvcc.EncodeKey(key))
	if err != nil || len(r.EndKey) == 0 {
		return nil, err
	}

	end, ok := mvcc.DecodeKey(r.EndKey)
	if !ok || bytes.Compare(end, key) <= 0 {
		return nil, errors.New("a region does not end at a transactional key")
	}
	return end, nil
}

// extend adds the locks up to a key, or nothing if it fails. It reads at a recent time, because that
// of an interrupted list may have fallen behind garbage collection.
func (list *lockList) extend(ctx context.Context, c *kv.Client, end []byte, now kv.Timestamp) error {
	spans, size := list.spans, list.bytes
	byStart := map[kv.Timestamp]*span{}
	for l, err := range c.Locks(ctx, list.next, end, max(list.at, now)) {
		if err != nil {
			return err
		}
		if l.Pessimistic || l.Start > list.at {
			continue
		}

		s := byStart[l.Start]
		if s == nil {
			s = &span{start: l.Start, from: bytes.Clone(l.Key)}
			byStart[l.Start], spans = s, append(spans, s)
			size += spanBytes + len(s.from)
		}
		size += len(l.Key) + 1 - len(s.to)
		s.to = base.NextKey(l.Key)
		if size > maxListBytes {
			return errManyLocks
		}
	}

	list.spans, list.bytes = spans, size
	list.next, list.complete = end, len(end) == 0
	return nil
}

// spansOf returns the spans that are left of the transactions with a row in a range.
func (list *lockList) spansOf(ctx context.Context, in rows, newestCommit kv.Timestamp) (found []*span, _ error) {
	candidates := map[kv.Timestamp][]*span{}
	for _, s := range list.spans {
		if s.start < newestCommit && !s.ended.Load() {
			candidates[s.start] = append(candidates[s.start], s)
		}
	}
	if len(candidates) == 0 {
		return nil, nil
	}

	err := in.eachStart(ctx, func(start kv.Timestamp) {
		found = append(found, candidates[start]...)
		delete(candidates, start)
	})
	return found, err
}
