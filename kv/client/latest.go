package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// GetLatest is like [TxnKeys.Get], but takes no timestamp, so it needs one round trip instead of
// two. If a commit has locked the key, it may continue as an ordinary get.
//
// It is linearizable for its key: it sees every write of the key that was acknowledged, or that any
// read had returned, before the call. It belongs to no snapshot, and promises no order relative to
// reads of other keys. Use [Client.View] for values that must be consistent with each other.
func (k TxnKeys) GetLatest(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	e, found, err := k.GetLatestEntry(ctx, key)
	return e.Value, found, err
}

// GetLatestEntry is like [TxnKeys.GetLatest], and also returns when the key was committed, and its
// deadline.
func (k TxnKeys) GetLatestEntry(ctx context.Context, key []byte) (e Entry, found bool, err error) {
	if k.client.pair != nil {
		return onSite2(ctx, k.client, func(c *Client) (Entry, bool, error) { return c.Txn().GetLatestEntry(ctx, key) })
	}
	c := k.client
	in, err := c.txnKeys(ctx)
	if err != nil {
		return Entry{}, false, err
	}

	whole := in.Whole(key)
	a, _, err := c.do(ctx, c.atKey(whole, &wire.Get{Key: whole, At: endOfTime}))
	if err != nil {
		return Entry{}, false, err
	}

	response := a.(*kvrpcpb.GetResponse)
	locks, err := blockingLocks("get", response.Error)
	if err != nil {
		return Entry{}, false, err
	}
	if len(locks) == 0 {
		return c.entry(key, rowOf(whole, response)), !response.NotFound, nil
	}

	// The store ignores only locks that prove that the key has no newer value: a pessimistic lock,
	// one that writes nothing, and the primary lock of a two-phase commit. Any other may belong to
	// an acknowledged transaction. Resolving it needs a real timestamp, because at endOfTime every
	// lock has expired, and no commit can be pushed past the read.
	return k.GetEntry(ctx, key)
}
