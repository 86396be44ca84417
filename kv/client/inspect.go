package client

import (
	"bytes"
	"context"
	"iter"
	"math"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// lockPage is the most locks that one request asks for. A lock holds two keys, so a
// response stays below 5 MiB.
const lockPage = 256

// Effect is what a transaction does to a key.
type Effect string

// The effects of locks and records.
const (
	EffectPut      Effect = "put"
	EffectDelete   Effect = "delete"
	EffectLock     Effect = "lock"     // the key is locked, but keeps its value
	EffectRollback Effect = "rollback" // records only
)

// Lock is a transaction's claim on a key, until its commit or rollback.
type Lock struct {
	Key     []byte
	Primary []byte    // the key whose commit decides the transaction
	Start   Timestamp // identifies the transaction
	Effect  Effect

	// Pessimistic reports that the transaction has locked the key, but not prewritten it yet. Such a
	// lock has the effect EffectLock, and does not block readers.
	Pessimistic bool

	// Expires is the end of the lock's time to live, by the scheduler's clock. Heartbeats
	// extend only the lock on the primary key, and that lock counts for the transaction.
	Expires time.Time

	// PrimaryOutside reports that Primary is a whole key outside the client's prefix keyspace.
	PrimaryOutside bool
}

// Record is the outcome of one transaction at one key.
type Record struct {
	Effect Effect
	Start  Timestamp
	Commit Timestamp // 0 for a rollback
	Value  []byte    // nil unless Effect is EffectPut

	// Deadline is zero if the value does not expire.
	Deadline time.Time
}

// History holds what a store keeps for a key of a transactional cluster.
type History struct {
	Lock    *Lock    // nil if the key is not locked
	Records []Record // the newest first; a rollback is ordered by its start

	// Truncated reports that older records were left out.
	Truncated bool
}

// History returns the lock and the records of a key. It neither waits for the lock nor
// resolves it. A store omits the oldest records if they exceed its limit for one response, and
// the history is then marked as truncated.
func (c *Client) History(ctx context.Context, key []byte) (History, error) {
	return c.history(ctx, key, 0)
}

// history asks the store to stop after about limit bytes, unless that is 0. Stores of earlier
// releases ignore the limit.
func (c *Client) history(ctx context.Context, key []byte, limit int) (History, error) {
	c = c.lastSite()
	in, err := c.txnKeys(ctx)
	if err != nil {
		return History{}, err
	}
	cmd := &wire.History{Key: in.Whole(key), Bytes: limit}
	a, _, err := c.do(ctx, c.atKey(cmd.Key, cmd))
	if err != nil {
		return History{}, err
	}
	response := a.(*kvrpcpb.MvccGetByKeyResponse)
	if err := refused(cmd.Name(), response.Error); err != nil {
		return History{}, err
	}
	h := historyOf(in, cmd.Key, response.Info)
	h.Truncated = extpb.MvccGetByKeyResponse(response).PageFull()
	return h, nil
}

func historyOf(in *scope.Keys, key []byte, info *kvrpcpb.MvccInfo) (h History) {
	if l := info.GetLock(); l != nil {
		lock := lockOf(in, &kvrpcpb.LockInfo{Key: key, PrimaryLock: l.Primary, LockVersion: l.StartTs, LockTtl: l.Ttl, LockType: l.Type})
		h.Lock = &lock
	}
	long := map[uint64][]byte{} // values by start timestamp
	for _, v := range info.GetValues() {
		long[v.StartTs] = v.Value
	}
	for _, w := range info.GetWrites() {
		r := Record{Effect: effectOf(w.Type), Start: Timestamp(w.StartTs)}
		if r.Effect != EffectRollback {
			r.Commit = Timestamp(w.CommitTs)
		}
		if r.Effect == EffectPut {
			if r.Value = long[w.StartTs]; r.Value == nil {
				r.Value = present(w.ShortValue)
			}
		}
		if deadline := extpb.MvccWrite(w).Deadline(); deadline != 0 {
			r.Deadline = time.UnixMilli(int64(deadline))
		}
		h.Records = append(h.Records, r)
	}
	return h
}

// Locks returns the locks in [from, to) of the transactions that started at or before
// upTo, in key order. An empty to means no upper bound. Locks resolves nothing. It is not
// atomic: it reads one page at a time. An error ends the sequence.
func (c *Client) Locks(ctx context.Context, from, to []byte, upTo Timestamp) iter.Seq2[Lock, error] {
	from, to = bytes.Clone(from), bytes.Clone(to)
	return func(yield func(Lock, error) bool) {
		c := c.lastSite()
		in, err := c.txnKeys(ctx)
		if err != nil {
			yield(Lock{}, err)
			return
		}
		from, to := in.Range(from, to)
		for page, err := range c.pagesOfLocks(ctx, from, to, upTo) {
			if err != nil {
				yield(Lock{}, err)
				return
			}
			for _, l := range page {
				if !yield(lockOf(in, l), nil) {
					return
				}
			}
		}
	}
}

// pagesOfLocks is like Locks, but takes whole keys, and returns the locks as stores send them.
func (c *Client) pagesOfLocks(ctx context.Context, from, to []byte, upTo Timestamp) iter.Seq2[[]*kvrpcpb.LockInfo, error] {
	return func(yield func([]*kvrpcpb.LockInfo, error) bool) {
		for next := from; len(to) == 0 || bytes.Compare(next, to) < 0; {
			page, rest, err := c.pageOfLocks(ctx, next, to, upTo)
			if next = rest; !yield(page, err) || len(next) == 0 {
				return
			}
		}
	}
}

// pageOfLocks reads one page in the region that holds from. next is the start of the
// following page, and is empty after the last region and with an error.
func (c *Client) pageOfLocks(ctx context.Context, from, to []byte, upTo Timestamp) (page []*kvrpcpb.LockInfo, next []byte, err error) {
	const op = "scan locks"
	a, r, err := c.do(ctx, target{
		name: op,
		find: c.finder(from),
		command: func(r *region) command {
			end, _ := txEnd(op, r) // the store's refusal of raw keys comes first
			return &wire.ScanLocks{Start: from, End: minEnd(to, end), UpTo: uint64(upTo), Limit: lockPage}
		},
	})
	if err != nil {
		return nil, nil, err
	}
	response := a.(*kvrpcpb.ScanLockResponse)
	if _, err := blockingLocks(op, response.Error); err != nil {
		return nil, nil, err
	}
	if page = response.Locks; len(page) >= lockPage {
		return page, base.NextKey(page[len(page)-1].Key), nil
	}
	next, err = txEnd(op, r)
	return page, next, err
}

func lockOf(in *scope.Keys, l *kvrpcpb.LockInfo) Lock {
	start := Timestamp(l.LockVersion)
	ttl := time.Duration(min(l.LockTtl, uint64(math.MaxInt64/time.Millisecond))) * time.Millisecond
	return Lock{
		Key: in.Strip(l.Key), Primary: in.Strip(l.PrimaryLock), PrimaryOutside: in.Outside(l.PrimaryLock),
		Start: start, Effect: effectOf(l.LockType), Pessimistic: wire.IsPessimistic(l), Expires: start.Time().Add(ttl),
	}
}

func effectOf(op kvrpcpb.Op) Effect {
	switch op {
	case kvrpcpb.Op_Put, kvrpcpb.Op_Insert:
		return EffectPut
	case kvrpcpb.Op_Del:
		return EffectDelete
	case kvrpcpb.Op_Rollback:
		return EffectRollback
	default:
		return EffectLock
	}
}
