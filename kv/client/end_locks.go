package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/txnend"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// EndLocks works on sweepRegions regions at once, and in each on sweepTransactions
// transactions of one page of locks.
const (
	sweepRegions      = 16
	sweepTransactions = 8
)

// maxStuck limits the transactions in LocksLeft.
const maxStuck = 10

// primaryDelay is how long after a lock has expired EndLocks still expects the primary lock. A busy
// store or an election may delay it, and until it is written no heartbeat can extend its life.
const primaryDelay = 60_000 // milliseconds

// EndLocks ends every lock of the transactions that started at or before upTo, as garbage
// collection requires. It asks the leaders of all keys that the client sees, which counts as a
// read at upTo: a transaction that locks a key afterwards commits later than upTo.
//
// The locks of a committed transaction are committed. A transaction that started after
// spareAfter and is still alive keeps its locks, and EndLocks returns the start of the oldest
// one, or 0. All others are rolled back. After an error, any of the locks may remain.
// If the stores refuse to end one transaction, EndLocks ends the others before it returns [*txnend.Stuck].
//
// A transaction is alive until its primary lock expires. If it has not written that lock yet, it
// is alive until a minute after another of its locks has expired. Pessimistic locks are released,
// never committed, and do not get that minute.
func (c internals) EndLocks(ctx context.Context, upTo, spareAfter Timestamp) (oldestSpared Timestamp, err error) {
	left, err := c.SweepLocks(ctx, upTo, spareAfter)
	switch {
	case err != nil:
		return 0, err
	case len(left.Stuck) > 0:
		return 0, &left.Stuck[0]
	}
	return Timestamp(left.Spared.Start), nil
}

// SweepLocks is like EndLocks, but describes the locks that remain. A transaction that the
// stores refuse to end is no error.
func (c internals) SweepLocks(ctx context.Context, upTo, spareAfter Timestamp) (txnend.LocksLeft, error) {
	c.Client = c.lastSite()
	in, err := c.txnKeys(ctx)
	if err != nil {
		return txnend.LocksLeft{}, err
	}
	s := &sweep{client: c.Client, keys: in, upTo: upTo, spareAfter: uint64(spareAfter)}
	ranges := tasks.NewGroup(c.options.Env, sweepRegions)
	// The cached regions only divide the work. The ranges cover all keys even if they are stale.
	for next, end := in.Range(nil, nil); ; {
		from := next
		to, err := c.endOfRegion(ctx, from)
		to = minEnd(to, end)
		if ranges.Record(err) != nil || !ranges.Start(func() error { return s.endRange(ctx, from, to) }) || slices.Equal(to, end) {
			break
		}
		next = to
	}
	if err := ranges.Wait(); err != nil {
		return txnend.LocksLeft{}, err
	}
	return s.left, nil
}

// endOfRegion returns the end of the region that holds a transaction's key.
func (c *Client) endOfRegion(ctx context.Context, key []byte) ([]byte, error) {
	p := c.newRetrier("end locks")
	for {
		if err := ctxError(ctx, &p); err != nil {
			return nil, err
		}
		r, err := c.regions.Locate(ctx, mvcc.EncodeKey(key))
		if err == nil {
			end, err := txEnd(p.op, r)
			if err != nil {
				c.regions.Forget(r) // no store will correct the entry
			}
			return end, err
		}
		if err := c.afterLookup(ctx, &p, err); err != nil {
			return nil, err
		}
	}
}

// txEnd returns the end of a region as a transaction's key, which is empty for the last region.
func txEnd(op string, r *region) ([]byte, error) {
	end, ok := mvcc.DecodeKey(r.Meta.EndKey)
	if !ok && len(r.Meta.EndKey) > 0 {
		return nil, rawBounds(op, r)
	}
	return end, nil
}

// sweep is a call of SweepLocks in progress.
type sweep struct {
	client     *Client
	keys       *scope.Keys
	upTo       Timestamp
	spareAfter uint64

	mu   sync.Mutex
	left txnend.LocksLeft
}

// endRange ends the locks in [from, to), page by page.
func (s *sweep) endRange(ctx context.Context, from, to []byte) error {
	for page, err := range s.client.pagesOfLocks(ctx, from, to, s.upTo) {
		if err != nil {
			return err
		}
		transactions := tasks.NewGroup(s.client.options.Env, sweepTransactions)
		for _, held := range wire.ByTransaction(page) {
			transactions.Start(func() error { return s.postpone(held[0], s.endTransaction(ctx, held)) })
		}
		if err := transactions.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// postpone keeps an error that concerns only one transaction for the end of the sweep, and returns
// any other.
func (s *sweep) postpone(l *kvrpcpb.LockInfo, err error) error {
	if !errors.Is(err, ErrConflict) && !errors.As(err, new(*Refused)) {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	stuck := txnend.Stuck{Lock: s.remaining(l), Cause: err}
	i, known := slices.BinarySearchFunc(s.left.Stuck, stuck, func(a, b txnend.Stuck) int { return cmp.Compare(a.Lock.Start, b.Lock.Start) })
	if !known {
		s.left.Stuck = slices.Insert(s.left.Stuck, i, stuck)
		s.left.Stuck = s.left.Stuck[:min(len(s.left.Stuck), maxStuck)]
	}
	return nil
}

// endTransaction ends or spares some locks of one transaction.
func (s *sweep) endTransaction(ctx context.Context, held []*kvrpcpb.LockInfo) (err error) {
	c, start := s.client, held[0].LockVersion
	now := uint64(endOfTime)
	if start > s.spareAfter {
		if now, err = c.timestamp(ctx); err != nil {
			return err
		}
	}
	check := checkOf(held[0], 0, now)
	if check.Expired && now != endOfTime && !check.Pessimistic {
		check.Expired = base.Physical(now)-base.Physical(start)-held[0].LockTtl > primaryDelay
	}
	status, err := c.txStatus(ctx, check)
	switch {
	case err != nil:
		return err
	case !status.live:
		return c.endLocks(ctx, held, status.commit)
	case now == endOfTime:
		return errNotEnded
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if oldest := s.left.Spared.Start; oldest == 0 || start < oldest {
		s.left.Spared = s.remaining(held[0])
	}
	return nil
}

func (s *sweep) remaining(l *kvrpcpb.LockInfo) txnend.Lock {
	return txnend.Lock{Key: s.keys.Strip(l.Key), Start: l.LockVersion}
}
