package client

import (
	"cmp"
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// read repeats a read until no lock blocks it.
func (tx *Tx) read(ctx context.Context, t target) (answer, error) {
	return tx.send(ctx, t, tx.start)
}

// lock repeats a prewrite until it has its locks.
func (tx *Tx) lock(ctx context.Context, t target) error {
	_, err := tx.send(ctx, t, 0)
	return err
}

// send repeats a command until no lock blocks it. reader is the timestamp of a read, 0 for
// a write.
func (tx *Tx) send(ctx context.Context, t target, reader uint64) (answer, error) {
	p := tx.client.newRetrier(t.name)
	for {
		a, _, err := tx.client.retry(ctx, t, &p)
		if err != nil {
			return nil, err
		}
		locks, err := blockingLocks(t.name, keyErrors(a)...)
		if err != nil || len(locks) == 0 {
			return a, err
		}
		if err := tx.handleLocks(ctx, &p, locks, reader); err != nil {
			return nil, err
		}
	}
}

// handleLocks resolves the locks of finished transactions and backs off for live ones. A
// reader ignores a transaction that will commit after the read's timestamp.
func (tx *Tx) handleLocks(ctx context.Context, p *retrier, locks []*kvrpcpb.LockInfo, reader uint64) error {
	byStart := map[uint64][]*kvrpcpb.LockInfo{}
	for _, l := range locks {
		if reader == 0 && l.LockVersion > tx.start {
			return ErrConflict // a newer transaction conflicts if it commits, so do not wait
		}
		byStart[l.LockVersion] = append(byStart[l.LockVersion], l)
	}
	for start, held := range byStart {
		f, err := tx.client.txStatus(ctx, held[0], reader)
		switch {
		case err != nil:
			return err
		case f.later && reader > 0:
			tx.pass(start)
		case f.live:
			return p.pause(ctx, locked, fmt.Errorf("a key is locked by transaction %d", start), 0)
		default:
			if err := tx.client.resolve(ctx, held, f.commit); err != nil {
				return err
			}
		}
	}
	return p.hop(ctx, fmt.Errorf("%d keys were locked", len(locks)))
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
func (c *Client) txStatus(ctx context.Context, l *kvrpcpb.LockInfo, reader uint64) (txStatus, error) {
	now, err := c.timestamp(ctx)
	if err != nil {
		return txStatus{}, err
	}
	b := newTxBatch([][]byte{l.PrimaryLock})
	var taken int
	a, _, err := c.do(ctx, c.group(b, "check transaction", 0, 1, &taken, func([]item, int) command {
		return &checkCommand{lock: l, reader: reader, now: now}
	}))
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

// keyErrors returns the key errors of a response. Elements may be nil.
func keyErrors(a answer) (errs []*kvrpcpb.KeyError) {
	switch a := a.(type) {
	case *kvrpcpb.PrewriteResponse:
		return a.Errors
	case *kvrpcpb.BatchGetResponse:
		for _, pair := range a.Pairs {
			errs = append(errs, pair.Error)
		}
		return append(errs, a.Error)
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
