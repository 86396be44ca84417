package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// endOfTime is the timestamp at which every lock has expired.
const endOfTime = math.MaxUint64

// errNotEnded means that a store reports a live transaction at endOfTime.
var errNotEnded = errors.New("the store has not ended the transaction")

// expired reports whether a lock's time to live has passed.
func expired(l *kvrpcpb.LockInfo, now uint64) bool {
	return now == endOfTime || now > l.LockVersion && base.Physical(now)-base.Physical(l.LockVersion) > l.LockTtl
}

// checkOf returns the request for the status of a lock's transaction.
func checkOf(l *kvrpcpb.LockInfo, reader, now uint64) wire.Check {
	return wire.Check{Primary: l.PrimaryLock, Start: l.LockVersion, Reader: reader, Now: now, Expired: expired(l, now), Pessimistic: wire.IsPessimistic(l)}
}

// txStatus is the state of a transaction.
type txStatus struct {
	live   bool
	later  bool   // it can commit only after the reader's timestamp
	commit uint64 // the time of the commit; 0 if it is live or was rolled back

	bySecondaries bool // the secondary keys of an async commit gave the answer
}

// txStatus reads a transaction's state at its primary key, and ends the transaction if that
// lock has expired.
func (c *Client) txStatus(ctx context.Context, check wire.Check) (txStatus, error) {
	a, _, err := c.do(ctx, c.atKey(check.Primary, &check))
	if err != nil {
		return txStatus{}, err
	}
	status := a.(*kvrpcpb.CheckTxnStatusResponse)
	if status.Error.GetTxnNotFound() != nil {
		return txStatus{live: true}, nil // the lock on the primary key may still be on its way
	}
	if status.Error.GetPrimaryMismatch() != nil {
		if check.Pessimistic { // the lock names a former primary key, so no heartbeat extends its life
			return txStatus{live: !check.Expired}, nil
		}
		return c.followPrimaries(ctx, check)
	}
	if _, err := blockingLocks(check.Name(), status.Error); err != nil {
		return txStatus{}, err
	}
	if primary := status.LockInfo; primary.GetUseAsyncCommit() && !check.TwoPhases {
		if !expired(primary, check.Now) {
			return txStatus{live: true}, nil // it may have committed below the reader's timestamp
		}
		return c.endAsyncCommit(ctx, check, primary)
	}
	return txStatus{
		live:   status.LockTtl > 0,
		later:  status.LockTtl > 0 && status.Action == kvrpcpb.Action_MinCommitTSPushed,
		commit: status.CommitVersion,
	}, nil
}

// endAsyncCommit ends all locks of an async commit whose client has gone. The transaction has
// committed if all of its keys are locked, at the largest of their minimum commit timestamps.
// A store that finds a key unlocked rolls it back, so all resolvers come to the same result.
//
// If a secondary key is committed, its time holds for all keys. Another client may have chosen
// that time below the minimum of the primary lock, which accepts it only from a marked request.
func (c *Client) endAsyncCommit(ctx context.Context, check wire.Check, primary *kvrpcpb.LockInfo) (txStatus, error) {
	found, err := c.checkSecondaries(ctx, primary)
	decided := found.commit != 0
	switch {
	case err != nil:
		return txStatus{}, err
	case found.commit != 0 || found.missing:
	case found.twoPhases:
		check.TwoPhases = true
		return c.txStatus(ctx, check)
	default:
		found.commit = max(found.minCommit, primary.MinCommitTs)
	}
	keys := append(slices.Clip(primary.Secondaries), check.Primary)
	err = c.sendAll(ctx, "resolve lock", newTxBatch(keys), func(items []item, _ int) command {
		return &wire.Resolve{Keys: keysOf(items), Start: check.Start, Commit: found.commit, Decided: decided}
	})
	if decided && errors.Is(err, ErrConflict) {
		reason := fmt.Sprintf("transaction %d is committed on one key and rolled back on another; see flotilla txn end", check.Start)
		err = &Refused{Op: "resolve lock", Reason: reason}
	}
	return txStatus{commit: found.commit, bySecondaries: true}, err
}

// secondaries sums up the keys of an async commit other than the primary.
type secondaries struct {
	commit    uint64 // of a key that is committed
	minCommit uint64 // the largest of the locks
	missing   bool   // a key is not locked
	twoPhases bool   // a store has fallen back, so the primary key decides
}

func (c *Client) checkSecondaries(ctx context.Context, primary *kvrpcpb.LockInfo) (found secondaries, err error) {
	const op = "check secondary locks"
	var mu sync.Mutex
	b := newTxBatch(primary.Secondaries)
	err = c.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := c.do(ctx, c.group(b, op, from, to, &taken, func(items []item, _ int) command {
			return &wire.CheckSecondaries{Keys: keysOf(items), Start: primary.LockVersion}
		}))
		if err != nil {
			return 0, err
		}
		response := a.(*kvrpcpb.CheckSecondaryLocksResponse)
		if _, err := blockingLocks(op, response.Error); err != nil {
			return 0, err
		}
		mu.Lock()
		defer mu.Unlock()
		found.commit = max(found.commit, response.CommitTs)
		found.missing = found.missing || len(response.Locks) < taken
		for _, l := range response.Locks {
			found.minCommit = max(found.minCommit, l.MinCommitTs)
			found.twoPhases = found.twoPhases || !l.UseAsyncCommit
		}
		return taken, nil
	})
	return found, err
}

// endLocks ends a group of wire.ByTransaction, whose transaction has the given outcome.
//
// Pessimistic locks are only ever released. The outcome comes from the primary key that they name,
// which the transaction may have replaced. It may even have prewritten and committed since the locks
// were read, and a rollback would then destroy a committed write.
func (c *Client) endLocks(ctx context.Context, held []*kvrpcpb.LockInfo, commit uint64) error {
	if wire.IsPessimistic(held[0]) {
		return c.releaseLocks(ctx, held[0].LockVersion, wire.LockedKeys(held))
	}
	return c.resolve(ctx, held[0].LockVersion, commit, wire.LockedKeys(held))
}

// releaseLocks removes the pessimistic locks of a transaction on the keys.
func (c *Client) releaseLocks(ctx context.Context, start uint64, keys [][]byte) error {
	return c.sendAll(ctx, "release lock", newTxBatch(keys), func(items []item, _ int) command {
		return &wire.Release{Keys: keysOf(items), Start: start}
	})
}

// resolve commits the locks of a finished transaction on the keys, or rolls them back if commit is 0.
func (c *Client) resolve(ctx context.Context, start, commit uint64, keys [][]byte) error {
	return c.sendAll(ctx, "resolve lock", newTxBatch(keys), func(items []item, _ int) command {
		return &wire.Resolve{Keys: keysOf(items), Start: start, Commit: commit}
	})
}
