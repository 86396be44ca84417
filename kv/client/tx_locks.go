package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// read repeats a read until no lock blocks it.
func (tx *Tx) read(ctx context.Context, t target) (answer, *region, error) {
	if err := tx.checkReadable(t.name); err != nil {
		return nil, nil, err
	}

	p := tx.client.newRetrier(t.name)
	a, r, err := tx.send(ctx, t, &p, tx.start)
	if errors.Is(err, ErrConflict) && tx.validates == 0 { // nothing else makes a read conflict
		err = errExpired
	}
	return a, r, err
}

// send repeats a command until no lock blocks it. reader is the timestamp of a read, 0 for
// a write. If a key error or a lock causes the error, send returns that response too.
func (tx *Tx) send(ctx context.Context, t target, p *retrier, reader uint64) (a answer, r *region, err error) {
	var previous *kvrpcpb.LockInfo
	for again := false; ; again = true {
		if t.avoid != 0 {
			a, r, err = tx.client.retryAvoiding(ctx, t, p)
		} else if tx.route != nil && !again { // only the leader is sure to know that a lock has been resolved
			a, r, err = tx.retryOnReplicas(ctx, t, p)
		} else {
			a, r, err = tx.client.retry(ctx, t, p)
		}
		if err != nil {
			return nil, nil, err
		}
		locks, err := blockingLocks(t.name, wire.KeyErrors(a)...)
		if err != nil || len(locks) == 0 {
			return a, r, err
		}
		live, err := tx.handleLocks(ctx, p, locks, reader)
		switch first := locks[0]; {
		case errors.Is(err, errSlowCheck):
			continue
		case err != nil:
		case live != 0:
			err = p.pause(ctx, locked, fmt.Errorf("a key is locked by transaction %d", live), 0)
		case first.LockVersion == previous.GetLockVersion() && bytes.Equal(first.Key, previous.Key):
			err = p.hop(ctx, fmt.Errorf("a lock of transaction %d remains after its end", first.LockVersion))
		default: // progress costs no budget: a scan may have to pass millions of locks
			previous = first
		}
		if err != nil {
			return a, r, err
		}
	}
}

// handleLocks resolves the locks of finished transactions, and returns the start of a live
// one that the caller must wait for, or 0. A reader ignores a transaction that will commit
// after the read's timestamp.
func (tx *Tx) handleLocks(ctx context.Context, p *retrier, locks []*kvrpcpb.LockInfo, reader uint64) (live uint64, err error) {
	// A newer transaction conflicts if it commits. Waiting only for older ones also rules out deadlocks.
	if reader == 0 && slices.ContainsFunc(locks, func(l *kvrpcpb.LockInfo) bool { return l.LockVersion > tx.start }) {
		return 0, ErrConflict
	}
	for _, held := range wire.ByTransaction(locks) {
		start := held[0].LockVersion
		now, err := tx.client.timestamp(ctx)
		if err != nil {
			return 0, err
		}
		status, err := tx.client.blockerStatus(ctx, p, checkOf(held[0], reader, now))
		if err == nil && !status.live {
			err = tx.client.endLocks(ctx, held, status.commit)
		}
		if mustDelegate(err) {
			status, err = tx.client.delegateLocks(ctx, held, reader, now)
		}

		switch {
		case err != nil:
			return 0, err
		case status.later && reader > 0:
			tx.pass(start)
		case status.live && wire.IsPessimistic(held[0]):
			// Its holder may be waiting for a lock of this transaction, and no store would see the cycle.
			return 0, ErrConflict
		case status.live && tx.validates != 0 && start > tx.validates:
			// A validation holds locks as a prewrite does, so it too waits only for older transactions.
			return 0, ErrConflict
		case status.live:
			return start, nil
		}
	}
	return 0, nil
}

// checkPatience is how long a blocked request waits for a status before it tries its key again.
const checkPatience = 500 * time.Millisecond

var errSlowCheck = errors.New("the status check of a lock was abandoned")

// blockerStatus is txStatus for a lock that blocks a request. After errSlowCheck, the caller repeats
// that request, because the lock's owner has probably removed the lock.
//
// The primary key may be on a store that only this client cannot reach. For example, T1 writes a
// and b, and T2 writes b and c from a client that is cut off from a. T2 locks c, meets T1's lock on
// b, and asks a. If T2 waited for the response, it would block all users of c long after T1's end.
//
// The lock of a dead client needs the response, however slow it is. So a request abandons its checks
// only for the usual life of a lock, and for a small part of its budget.
func (c *Client) blockerStatus(ctx context.Context, p *retrier, check wire.Check) (txStatus, error) {
	if p.abandoned+checkPatience > min(lockTTL, c.options.Budget/4) {
		return c.txStatus(ctx, check)
	}

	limited, cancel := env.WithTimeout(ctx, c.options.Env, checkPatience)
	defer cancel()
	status, err := c.txStatus(limited, check)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		p.abandoned += checkPatience
		return txStatus{}, errSlowCheck
	}
	return status, err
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

// blockingLocks returns the locks that blocked a command, or an error if it failed for
// another reason.
func blockingLocks(op string, errs ...*kvrpcpb.KeyError) (locks []*kvrpcpb.LockInfo, err error) {
	for _, e := range errs {
		switch {
		case e == nil:
		case e.Locked != nil:
			locks = append(locks, e.Locked)
		case e.Conflict != nil || e.Retryable != "" || wire.LockLost(e):
			return nil, ErrConflict
		default:
			return nil, refusedWith(op, cmp.Or(e.Abort, "a key error of an unknown kind"), e)
		}
	}
	return locks, nil
}
