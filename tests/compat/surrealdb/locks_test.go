package surrealdb

import (
	"context"
	"errors"
	"fmt"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

var errLocked = errors.New("a key stays locked")

// keyError is a store's refusal.
type keyError struct{ *kvrpcpb.KeyError }

func (e keyError) Error() string { return e.String() }

// keyErrors returns the errors of a response that the client finds.
func keyErrors(r response) (found []*kvrpcpb.KeyError) {
	switch r := r.(type) {
	case interface{ GetErrors() []*kvrpcpb.KeyError }:
		return r.GetErrors()
	case interface{ GetPairs() []*kvrpcpb.KvPair }:
		for _, pair := range r.GetPairs() {
			if pair.Error != nil {
				found = append(found, pair.Error)
			}
		}
	case interface{ GetError() *kvrpcpb.KeyError }:
		if e := r.GetError(); e != nil {
			found = append(found, e)
		}
	}
	return found
}

// refusal returns the first error of a call: its own, or one in its response.
func refusal(r response, err error) error {
	if errs := keyErrors(r); err == nil && len(errs) > 0 {
		return keyError{errs[0]}
	}
	return err
}

// unlocked repeats a request until it meets no lock.
func (t *txn) unlocked(ctx context.Context, send func() (response, error)) (response, error) {
	for waits := 0; ; {
		answer, err := send()
		if err != nil {
			return nil, err
		}
		locked, live := false, false
		for _, e := range keyErrors(answer) {
			if e.Locked != nil {
				resolved, err := t.resolve(ctx, e.Locked)
				if err != nil {
					return nil, err
				}
				locked, live = true, live || !resolved
			}
		}
		switch {
		case !locked:
			return answer, refusal(answer, nil)
		case live && waits == t.lockWaits:
			return nil, errLocked
		case live:
			if err := pause(ctx, waits); err != nil {
				return nil, err
			}
			waits++
		}
	}
}

// resolve ends the locks of a transaction in the lock's region, and reports whether it has.
// A transaction that may still commit keeps them.
func (t *txn) resolve(ctx context.Context, lock *kvrpcpb.LockInfo) (bool, error) {
	if lock.LockTtl == 0 {
		return false, fmt.Errorf("the client would roll back a lock without a TTL at once: %v", lock)
	}
	now, err := t.now(ctx)
	if err != nil {
		return false, err
	}
	status, err := t.status(ctx, lock, now, false)
	if e := (keyError{}); errors.As(err, &e) && e.TxnNotFound != nil {
		if now>>18 < lock.LockVersion>>18+lock.LockTtl {
			return false, nil // the primary's prewrite may be on its way
		}
		status, err = t.status(ctx, lock, now, true)
	}
	switch {
	case err != nil:
		return false, err
	case status.LockInfo != nil && status.CommitVersion == 0:
		return false, nil
	case status.LockInfo != nil || status.LockTtl != 0:
		return false, fmt.Errorf("the client would panic at this status: %v", status)
	}
	return true, refusal(at(ctx, t.client, string(lock.Key), func(r *region) (*kvrpcpb.ResolveLockResponse, error) {
		return r.KvResolveLock(ctx, &kvrpcpb.ResolveLockRequest{Context: r.context, StartVersion: lock.LockVersion, CommitVersion: status.CommitVersion})
	}))
}

func (t *txn) status(ctx context.Context, lock *kvrpcpb.LockInfo, now uint64, rollback bool) (*kvrpcpb.CheckTxnStatusResponse, error) {
	status, err := at(ctx, t.client, string(lock.PrimaryLock), func(r *region) (*kvrpcpb.CheckTxnStatusResponse, error) {
		return r.KvCheckTxnStatus(ctx, &kvrpcpb.CheckTxnStatusRequest{
			Context: r.context, PrimaryKey: lock.PrimaryLock, LockTs: lock.LockVersion, CallerStartTs: t.start, CurrentTs: now,
			RollbackIfNotExist: rollback, VerifyIsPrimary: true, ResolvingPessimisticLock: lock.LockType == kvrpcpb.Op_PessimisticLock,
		})
	})
	return status, refusal(status, err)
}
