package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// mustDelegate reports whether a store has said that this user may not end locks itself.
func mustDelegate(err error) bool {
	r, ok := errors.AsType[*Refused](err)
	return ok && strings.Contains(r.Reason, keyspace.MustDelegate)
}

// delegateLocks asks the stores to end a group of wire.ByTransaction, unless its transaction is
// alive. The result has no commit timestamp.
func (c *Client) delegateLocks(ctx context.Context, held []*kvrpcpb.LockInfo, reader, now uint64) (txStatus, error) {
	// Like that of stateAt, this check ends no lock. It lets a reader pass a live transaction.
	start := held[0].LockVersion
	status, err := c.txStatus(ctx, wire.Check{Primary: held[0].PrimaryLock, Start: start, Reader: reader, Pessimistic: true})
	if err != nil || status.live && !expired(held[0], now) {
		return status, err
	}

	for keys := range slices.Chunk(wire.LockedKeys(held), keyspace.MaxDelegatedKeys) {
		if live, err := c.delegate(ctx, start, keys); live || err != nil {
			return txStatus{live: true, later: status.later}, err
		}
	}
	return txStatus{}, nil
}

// delegate reports whether the stores have left any of a transaction's locks on the keys.
func (c *Client) delegate(ctx context.Context, start uint64, keys [][]byte) (live bool, err error) {
	const op = "resolve lock"
	var left atomic.Bool
	b := newTxBatch(keys)
	err = c.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := c.do(ctx, c.group(b, op, from, to, &taken, func(items []item, _ int) command {
			return &wire.Delegate{Keys: keysOf(items), Start: start}
		}))
		if err != nil {
			return 0, err
		}

		locks, err := blockingLocks(op, wire.KeyErrors(a)...)
		if len(locks) > 0 {
			left.Store(true)
		}
		return taken, err
	})
	return left.Load(), err
}
