package client

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Internal returns the calls that only Flotilla's own servers and commands need, such as those that
// end the locks of other clients. They may change in any release.
func (c *Client) Internal() internals { return internals{c} }

// internals has the calls of [Client.Internal]. The type is not exported, so that they stay out of
// the package's documentation. Calls that need a file of their own are beside their subjects.
type internals struct{ *Client }

// CommitAfter makes tx commit above a timestamp that the scheduler has allocated a moment ago, instead
// of asking for a new one. The commit may then be ordered before commits of other keys that have
// succeeded since that timestamp.
func (internals) CommitAfter(tx *Tx, t Timestamp) { tx.after = uint64(t) }

// LimitLocks makes the locks of tx expire after at most ttl without a heartbeat, however much the
// transaction writes. The client sends a heartbeat every second.
func (internals) LimitLocks(tx *Tx, ttl time.Duration) { tx.lockLimit = max(ttl, commitWindow) }

// LeaderOf returns the address of the store to which the client sends its next request for a
// transactional key. That is the leader if a request for the key has just succeeded.
func (c internals) LeaderOf(ctx context.Context, key []byte) (addr string, _ error) {
	if c.pair != nil {
		return onSite1(ctx, c.Client, func(c *Client) (string, error) { return c.Internal().LeaderOf(ctx, key) })
	}
	keys, err := c.txnKeys(ctx)
	if err != nil {
		return "", err
	}
	r, err := c.regions.Locate(ctx, mvcc.EncodeKey(keys.Whole(key)))
	if err != nil {
		return "", err
	}

	store, err := c.stores.Get(ctx, r.Peer.GetStoreId())
	if err != nil {
		return "", err
	}
	return store.Addr, nil
}

// OnSite passes call the client of one cluster. For the client of a pair, that is the site that serves:
// serving ends when the site stops, and call is repeated after [ErrNotServing].
func (c internals) OnSite(ctx context.Context, call func(serving context.Context, site *Client) error) error {
	if c.pair == nil {
		return call(context.Background(), c.Client)
	}
	return c.pair.run(ctx, func(s *service) error { return call(s.ctx, s.client) })
}

// SiteSchedulers returns the addresses of the site that the client of a pair has chosen last, and nil
// for any other client.
func (c internals) SiteSchedulers() []string {
	if c.pair == nil {
		return nil
	}
	return c.pair.sites[c.pair.choice.Load().site].endpoints
}
