package client

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// read repeats a read until no lock blocks it.
func (tx *Tx) read(ctx context.Context, t target) (answer, *region, error) {
	p := tx.client.newRetrier(t.name)
	return tx.send(ctx, t, &p, tx.start)
}

// send repeats a command until no lock blocks it. reader is the timestamp of a read, 0 for
// a write. If a key error or a lock causes the error, send returns that response too.
func (tx *Tx) send(ctx context.Context, t target, p *retrier, reader uint64) (a answer, r *region, err error) {
	var previous *kvrpcpb.LockInfo
	for again := false; ; again = true {
		if tx.route != nil && !again { // only the leader is sure to know that a lock has been resolved
			a, r, err = tx.retryOnReplicas(ctx, t, p)
		} else {
			a, r, err = tx.client.retry(ctx, t, p)
		}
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
			return a, r, err
		}
	}
}

// handleLocks resolves the locks of finished transactions, and returns the start of a live
// one that the caller must wait for, or 0. A reader ignores a transaction that will commit
// after the read's timestamp.
func (tx *Tx) handleLocks(ctx context.Context, locks []*kvrpcpb.LockInfo, reader uint64) (live uint64, err error) {
	// A newer transaction conflicts if it commits. Waiting only for older ones also rules out deadlocks.
	if reader == 0 && slices.ContainsFunc(locks, func(l *kvrpcpb.LockInfo) bool { return l.LockVersion > tx.start }) {
		return 0, ErrConflict
	}
	for _, held := range byTransaction(locks) {
		start := held[0].LockVersion
		now, err := tx.client.timestamp(ctx)
		if err != nil {
			return 0, err
		}
		status, err := tx.client.txStatus(ctx, checkOf(held[0], reader, now))
		switch {
		case err != nil:
			return 0, err
		case status.later && reader > 0:
			tx.pass(start)
		case status.live && isPessimistic(held[0]):
			// Its holder may be waiting for a lock of this transaction, and no store would see the cycle.
			return 0, ErrConflict
		case status.live:
			return start, nil
		default:
			if err := tx.client.endLocks(ctx, held, status.commit); err != nil {
				return 0, err
			}
		}
	}
	return 0, nil
}

// byTransaction groups locks by their transactions, the oldest first. Locks that name different
// primary keys do not share a fate, and neither do pessimistic locks and others.
func byTransaction(locks []*kvrpcpb.LockInfo) (groups [][]*kvrpcpb.LockInfo) {
	phase := func(l *kvrpcpb.LockInfo) int {
		if isPessimistic(l) {
			return 0
		}
		return 1
	}
	compare := func(a, b *kvrpcpb.LockInfo) int {
		return cmp.Or(cmp.Compare(a.LockVersion, b.LockVersion), bytes.Compare(a.PrimaryLock, b.PrimaryLock), cmp.Compare(phase(a), phase(b)))
	}
	for _, l := range slices.SortedStableFunc(slices.Values(locks), compare) {
		if n := len(groups); n == 0 || compare(groups[n-1][0], l) != 0 {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], l)
	}
	return groups
}

func isPessimistic(l *kvrpcpb.LockInfo) bool { return l.GetLockType() == kvrpcpb.Op_PessimisticLock }

func lockedKeys(locks []*kvrpcpb.LockInfo) [][]byte {
	keys := make([][]byte, len(locks))
	for i, l := range locks {
		keys[i] = l.Key
	}
	return keys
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

// pairsAnswer is the response to a batch get or a scan.
type pairsAnswer interface {
	GetPairs() []*kvrpcpb.KvPair
	GetError() *kvrpcpb.KeyError
}

// keyErrors returns the key errors of a response. Elements may be nil.
func keyErrors(a answer) (errs []*kvrpcpb.KeyError) {
	switch a := a.(type) {
	case interface{ GetErrors() []*kvrpcpb.KeyError }:
		return a.GetErrors()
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

// lockLost reports whether a key error says that another client has ended a pessimistic lock of the
// transaction. The protocol has no field for that.
func lockLost(e *kvrpcpb.KeyError) bool {
	return strings.Contains(e.GetAbort(), "PessimisticLockNotFound") || strings.Contains(e.GetAbort(), "PessimisticLockRolledBack")
}

// blockingLocks returns the locks that blocked a command, or an error if it failed for
// another reason.
func blockingLocks(op string, errs ...*kvrpcpb.KeyError) (locks []*kvrpcpb.LockInfo, err error) {
	for _, e := range errs {
		switch {
		case e == nil:
		case e.Locked != nil:
			locks = append(locks, e.Locked)
		case e.Conflict != nil || e.Retryable != "" || lockLost(e):
			return nil, ErrConflict
		default:
			return nil, refused(op, cmp.Or(e.Abort, "a key error of an unknown kind"))
		}
	}
	return locks, nil
}
