package client

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// ResolveLocks ends locks that [Client.Locks] has returned, as a reader would that met them: it
// commits those of committed transactions, and ends the transactions that have expired. It does not
// wait for live transactions, and returns the number of locks that it has left to them.
//
// A [*Refused] means that only ForceEnd may be able to end a transaction. After an error,
// any of the locks may remain.
func (c internals) ResolveLocks(ctx context.Context, locks []Lock) (alive int, err error) {
	c.Client = c.lastSite()
	in, err := c.txnKeys(ctx)
	if err != nil {
		return 0, err
	}
	infos := make([]*kvrpcpb.LockInfo, len(locks))
	for i, l := range locks {
		infos[i] = &kvrpcpb.LockInfo{
			Key: in.Whole(l.Key), PrimaryLock: in.Whole(l.Primary), LockVersion: uint64(l.Start),
			LockTtl: uint64(max(0, l.Expires.Sub(l.Start.Time()).Milliseconds())),
		}
		if l.PrimaryOutside {
			infos[i].PrimaryLock = slices.Clone(l.Primary)
		}
		if l.Pessimistic {
			infos[i].LockType = kvrpcpb.Op_PessimisticLock
		}
	}
	return c.resolveLocks(ctx, infos)
}

func (c *Client) resolveLocks(ctx context.Context, infos []*kvrpcpb.LockInfo) (alive int, err error) {
	for _, held := range wire.ByTransaction(infos) {
		now, err := c.timestamp(ctx)
		if err != nil {
			return 0, err
		}
		// Stores call ResolveLocks when they are asked about an expired lock that is not a primary
		// lock. Unlike txStatus, followPrimaries does not cause that again.
		status, err := c.followPrimaries(ctx, checkOf(held[0], 0, now))
		if err == nil && !status.live {
			err = c.endLocks(ctx, held, status.commit)
		}
		if mustDelegate(err) {
			status, err = c.delegateLocks(ctx, held, 0, now)
		}

		switch {
		case err != nil:
			return 0, err
		case status.live:
			alive += len(held)
		}
	}
	return alive, nil
}
