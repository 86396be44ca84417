package client

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// read repeats a read until no lock blocks it.
func (tx *Tx) read(ctx context.Context, t target) (answer, *region, error) {
	p := tx.client.newRetrier(t.name)
	return tx.send(ctx, t, &p, tx.start)
}

// send repeats a command until no lock blocks it. reader is the timestamp of a read, 0 for
// a write.
func (tx *Tx) send(ctx context.Context, t target, p *retrier, reader uint64) (answer, *region, error) {
	var previous *kvrpcpb.LockInfo
	for {
		a, r, err := tx.client.retry(ctx, t, p)
		if err != nil {
			return nil, nil, err
		}
		locks, err := blockingLocks(t.name, keyErrors(a)...)
		if err != nil || len(locks) == 0 {
			return a, r, err
		}
		live, err := tx.handleLocks(ctx, locks, reader)
		switch first := locks[0]; {
		case err != nil:
		case live != 0:
			err = p.pause(ctx, locked, fmt.Errorf("a key is locked by transaction %d", live), 0)
		case first.LockVersion == previous.GetLockVersion() && bytes.Equal(first.Key, previous.Key):
			err = p.hop(ctx, fmt.Errorf("a lock of transaction %d remains after its end", first.LockVersion))
		default: // progress costs no budget: a scan may have to pass millions of locks
			previous = first
		}
		if err != nil {
			return nil, nil, err
		}
	}
}

// handleLocks resolves the locks of finished transactions, and returns the start of a live
// one that the caller must wait for, or 0. A reader ignores a transaction that will commit
// after the read's timestamp.
func (tx *Tx) handleLocks(ctx context.Context, locks []*kvrpcpb.LockInfo, reader uint64) (live uint64, err error) {
	byStart := map[uint64][]*kvrpcpb.LockInfo{}
	for _, l := range locks {
		// A newer transaction conflicts if it commits. Waiting only for older ones also
		// rules out deadlocks.
		if reader == 0 && l.LockVersion > tx.start {
			return 0, ErrConflict
		}
		byStart[l.LockVersion] = append(byStart[l.LockVersion], l)
	}
	for _, start := range slices.Sorted(maps.Keys(byStart)) {
		held := byStart[start]
		now, err := tx.client.timestamp(ctx)
		if err != nil {
			return 0, err
		}
		status, err := tx.client.txStatus(ctx, &checkCommand{
			primary: held[0].PrimaryLock, start: start, reader: reader, now: now, expired: expired(held[0], now),
		})
		switch {
		case err != nil:
			return 0, err
		case status.later && reader > 0:
			tx.pass(start)
		case status.live:
			return start, nil
		default:
			if err := tx.client.resolve(ctx, held, status.commit); err != nil {
				return 0, err
			}
		}
	}
	return 0, nil
}

func (tx *Tx) pass(start uint64) {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.passed = append(tx.passed, start)
}

func (tx *Tx) passing() []uint64 {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	return tx.passed[:len(tx.passed):len(tx.passed)]
}

// txStatus is the state of another transaction.
type txStatus struct {
	live   bool
	later  bool   // it can commit only after the reader's timestamp
	commit uint64 // the time of the commit; 0 if it is live or was rolled back
}

// txStatus reads a transaction's state at its primary key. The store rolls the transaction
// back if its lock has expired.
func (c *Client) txStatus(ctx context.Context, check *checkCommand) (txStatus, error) {
	a, _, err := c.do(ctx, c.atKey(check.primary, check))
	if err != nil {
		return txStatus{}, err
	}
	status := a.(*kvrpcpb.CheckTxnStatusResponse)
	if e := status.Error; e.GetTxnNotFound() != nil || e.GetPrimaryMismatch() != nil {
		return txStatus{live: true}, nil // the lock on the primary key may still be on its way
	}
	_, err = blockingLocks("check transaction", status.Error)
	return txStatus{
		live:   status.LockTtl > 0,
		later:  status.LockTtl > 0 && status.Action == kvrpcpb.Action_MinCommitTSPushed,
		commit: status.CommitVersion,
	}, err
}

// resolve commits or rolls back the given locks of a finished transaction.
func (c *Client) resolve(ctx context.Context, held []*kvrpcpb.LockInfo, commit uint64) error {
	keys := make([][]byte, len(held))
	for i, l := range held {
		keys[i] = l.Key
	}
	return c.endLocks(ctx, "resolve lock", newTxBatch(keys), func(items []item, _ int) command {
		return &resolveCommand{keys: keysOf(items), start: held[0].LockVersion, commit: commit}
	})
}

// expired reports whether a lock's time to live has passed.
func expired(l *kvrpcpb.LockInfo, now uint64) bool {
	return physical(l.LockVersion)+l.LockTtl < physical(now)
}

// pairsAnswer is the response to a batch get or a scan.
type pairsAnswer interface {
	GetPairs() []*kvrpcpb.KvPair
	GetError() *kvrpcpb.KeyError
}

// keyErrors returns the key errors of a response. Elements may be nil.
func keyErrors(a answer) (errs []*kvrpcpb.KeyError) {
	switch a := a.(type) {
	case *kvrpcpb.PrewriteResponse:
		return a.Errors
	case pairsAnswer:
		for _, pair := range a.GetPairs() {
			errs = append(errs, pair.Error)
		}
		return append(errs, a.GetError())
	case interface{ GetError() *kvrpcpb.KeyError }:
		return []*kvrpcpb.KeyError{a.GetError()}
	}
	return nil
}

// blockingLocks returns the locks that blocked a command, or an error if it failed for
// another reason.
func blockingLocks(op string, errs ...*kvrpcpb.KeyError) (locks []*kvrpcpb.LockInfo, err error) {
	for _, e := range errs {
		switch {
		case e == nil:
		case e.Locked != nil:
			locks = append(locks, e.Locked)
		case e.Conflict != nil || e.Retryable != "":
			return nil, ErrConflict
		default:
			return nil, refused(op, cmp.Or(e.Abort, "a key error of an unknown kind"))
		}
	}
	return locks, nil
}
