package core

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// Each lock that a transaction takes before its reads is a request to a store, so their number is
// limited. The commit locks the other keys in groups, and conflicts if one has changed since its read.
const (
	smallTxn      = 64   // up to so many keys, a transaction locks all of them first
	maxFirstLocks = 1024 // of the conditions and increments of a larger one
)

// lockPlan says how a transaction waits for others that use its keys.
type lockPlan struct {
	keys      [][]byte // to lock before the first read; they are sorted, which prevents deadlocks
	contended bool     // an optimistic attempt would probably be wasted
	writeOnly bool     // it writes something, and reads nothing
}

func planLocks(req *gatewaypb.TxnRequest) lockPlan {
	deciding := conditionKeys(req.Conditions)

	var others [][]byte
	increments, reads := false, len(req.Conditions) > 0
	for _, op := range slices.Concat(req.Success, req.Failure) {
		switch {
		case isIncrement(op):
			increments, reads = true, true
			deciding = append(deciding, op.Key)
		case isRangeDeletion(op):
			reads = true
		default:
			reads = reads || op.Op == gatewaypb.Operation_GET
			others = append(others, op.Key)
		}
	}
	if !reads {
		return lockPlan{writeOnly: len(req.Success) > 0} // the commit also locks in key order
	}

	if all := sortedSet(append(others, deciding...)); len(all) <= smallTxn {
		return lockPlan{keys: all, contended: increments}
	}
	deciding = sortedSet(deciding)
	return lockPlan{keys: deciding[:min(len(deciding), maxFirstLocks)]}
}

// addRangeKeys makes later attempts lock the keys that an attempt has found in its ranges, if they
// are few. Transactions that check the same range would otherwise keep conflicting, even in the queue.
func (p *lockPlan) addRangeKeys(found map[string]bool) {
	if len(found) == 0 || len(p.keys)+len(found) > smallTxn {
		return
	}
	for key := range found {
		p.keys = append(p.keys, []byte(key))
	}
	p.keys = sortedSet(p.keys)
}

func sortedSet(keys [][]byte) [][]byte {
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// update runs a serializable transaction, and returns the time of its commit, or of its snapshot if
// it only reads. The caller could not settle an unknown outcome, so the gateway tries to.
func (c *Call) update(ctx context.Context, t target, p *lockPlan, fn func(*client.Tx) error) (client.Timestamp, error) {
	tx, err := c.commit(ctx, t.kv, p, fn)
	if err == nil {
		return cmp.Or(tx.CommitTS(), tx.StartTS()), nil
	}
	if !client.IsOutcomeUnknown(err) {
		return 0, err
	}

	switch commit, unsettled := t.kv.Settle(ctx, err); {
	case unsettled != nil:
		return 0, err
	case commit == 0:
		return 0, unavailable("the commit was interrupted, and has been rolled back: try again")
	default:
		return commit, nil
	}
}

// optimisticAttempts is the number of conflicts after which a transaction queues. The client's pauses
// after them add up to about 120 ms.
const optimisticAttempts = 8

var errKeepsLosing = errors.New("all optimistic attempts have conflicted")

// commit runs fn until it does not conflict, and returns its last transaction.
//
// The first attempts are optimistic. The loser of a compare-and-swap then finds its condition false
// without a lock, whereas in a queue it would delay everyone else. A transaction that keeps losing
// queues for its keys. For example, each guarded write commits a lock on the key of its condition,
// so a steady stream of them could keep that key from being renewed.
func (c *Call) commit(ctx context.Context, kv *client.Client, p *lockPlan,
	fn func(*client.Tx) error) (last *client.Tx, err error) {
	optimistic := client.TxOptions{WriteOnly: p.writeOnly}
	attempts := 0
	attempt := func(tx *client.Tx) error {
		last = tx
		attempts++
		return fn(tx)
	}

	if !p.contended {
		err = kv.UpdateWith(ctx, optimistic, func(tx *client.Tx) error {
			if attempts == optimisticAttempts {
				return errKeepsLosing
			}
			return attempt(tx)
		})
		if !errors.Is(err, errKeepsLosing) {
			return last, err
		}
	}

	queued := optimistic
	queued.Pessimistic = true
	err = kv.UpdateWith(ctx, queued, func(tx *client.Tx) error {
		if err := c.lock(ctx, tx, p.keys); err != nil {
			return err
		}
		return attempt(tx)
	})

	// The locks may be all that was rejected: the caller needs no right on the keys of the branch
	// that does not run.
	if errors.As(err, new(*client.Refused)) && !client.IsOutcomeUnknown(err) {
		err = kv.UpdateWith(ctx, optimistic, attempt)
	}
	return last, err
}

// lock waits for the locks of keys. The transaction keeps their values, so beyond MaxRead the
// remaining keys are left to the commit.
func (c *Call) lock(ctx context.Context, tx *client.Tx, keys [][]byte) error {
	size := 0
	for n := firstGroup; len(keys) > 0; n = min(2*n, lockGroup) {
		values, err := tx.BatchGetForUpdate(ctx, keys[:min(n, len(keys))])
		if err != nil {
			return err
		}

		keys = keys[len(values):]
		for _, value := range values {
			size += len(value)
		}
		if err := c.hold(size); err != nil || size > MaxRead {
			return err
		}
	}
	return nil
}
