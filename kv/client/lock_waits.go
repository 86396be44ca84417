package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/deadlock"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// lockWaitsTimeout is how long LockWaits waits for one store.
const lockWaitsTimeout = 3 * time.Second

// LockWait is a pessimistic transaction that waits for the lock of another transaction.
type LockWait struct {
	Waiter, Holder Timestamp // the starts of the transactions
	Key            []byte    // nil in a [Deadlock] if it is outside the keyspace
	Store          uint64    // on which it waits; 0 in a [Deadlock]

	// Waited is the age of the current request. A client repeats its request every second.
	Waited time.Duration
}

// LockWaits returns the waits on all stores, the oldest waiter first. If some stores fail, it returns
// the waits on the others together with the error. The client must come from [Dial], or have the
// Locator from [Scheduler].
func (c *Client) LockWaits(ctx context.Context) ([]LockWait, error) {
	c = c.lastSite()
	p := c.newRetrier("lock waits")
	l, ok := c.locator.Locator.(locator)
	if !ok || c.options.Transport != nil {
		return nil, refused(p.op, "a client with a Locator or a Transport of its own cannot ask all stores; use Dial")
	}
	in, err := c.txnKeys(ctx)
	if err != nil {
		return nil, err
	}
	stores, err := l.stores(ctx)
	for ; err != nil; stores, err = l.stores(ctx) {
		if err := c.afterLookup(ctx, &p, closedError(c.ctx, err)); err != nil {
			return nil, err
		}
	}
	found, errs := make([][]LockWait, len(stores)), make([]error, len(stores))
	calls := tasks.NewGroup(c.options.Env, maxGroups)
	for i, s := range stores {
		calls.Start(func() error {
			found[i], errs[i] = c.waitsOn(ctx, in, s.Id)
			return nil
		})
	}
	_ = calls.Wait() // the errors are in errs
	waits := slices.Concat(found...)
	slices.SortStableFunc(waits, func(a, b LockWait) int { return cmp.Compare(a.Waiter, b.Waiter) })
	if err := errors.Join(errs...); err != nil {
		return waits, cmp.Or(ctxError(ctx, &p), closedError(c.ctx, err))
	}
	return waits, nil
}

func (c *Client) waitsOn(ctx context.Context, in *scope.Keys, store uint64) ([]LockWait, error) {
	op, began := fmt.Sprintf("lock waits of store %d", store), c.options.Env.Now()
	ctx, cancel := context.WithTimeout(ctx, lockWaitsTimeout)
	defer cancel()
	var a *kvrpcpb.GetLockWaitInfoResponse
	s, err := c.stores.Get(ctx, store)
	if err == nil {
		header := &kvrpcpb.Context{ClusterId: c.options.ClusterID}
		c.scope.Mark(header)
		a, err = s.Lane(0).RPC.GetLockWaitInfo(ctx, &kvrpcpb.GetLockWaitInfoRequest{Context: header})
	}
	switch reason, final := wire.Refusal(err); {
	case err == nil:
		own := slices.DeleteFunc(a.Entries, func(e *deadlock.WaitForEntry) bool { return in.Outside(e.Key) })
		return lockWaitsOf(in, own, store), refused(op, cmp.Or(a.Error, a.RegionError.GetMessage()))
	case final:
		return nil, refused(op, reason)
	}
	c.stores.Refresh(ctx, store)
	return nil, &Unavailable{Op: op, Took: c.options.Env.Now().Sub(began), Cause: err}
}

func lockWaitsOf(in *scope.Keys, entries []*deadlock.WaitForEntry, store uint64) []LockWait {
	waits := make([]LockWait, len(entries))
	for i, e := range entries {
		waits[i] = LockWait{
			Waiter: Timestamp(e.Txn), Holder: Timestamp(e.WaitForTxn), Store: store,
			Waited: time.Duration(e.WaitTime) * time.Millisecond,
		}
		if !in.Outside(e.Key) {
			waits[i].Key = in.Strip(e.Key)
		}
	}
	return waits
}
