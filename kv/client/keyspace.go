package client

import (
	"context"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Keyspace describes the keyspace of a client.
type Keyspace struct {
	Name string
	ID   uint32
	V2   bool // it is a keyspace of API V2, and not a prefix keyspace

	// Kind is the only kind of keys that a keyspace of API V2 accepts. It is empty if the keyspace
	// has both kinds, and for a prefix keyspace, which has the cluster's kind.
	Kind kind.Kind

	// The client puts these before raw and transactional keys. The bounds of regions include them.
	RawPrefix, TxnPrefix []byte

	// Etcd is true if gateways serve the keyspace through etcd's API. Its rows then have an internal
	// format, and any write by another program damages it. With TLS, stores reject such writes.
	Etcd bool
}

// Keyspace returns the keyspace that Options.Keyspace names, or the zero value if that is empty.
func (c *Client) Keyspace(ctx context.Context) (Keyspace, error) {
	if c.pair != nil {
		return onSite1(ctx, c, func(c *Client) (Keyspace, error) { return c.Keyspace(ctx) })
	}
	txn, err := c.txnKeys(ctx)
	k := c.scope.Keyspace()
	if err != nil || k == nil {
		return Keyspace{}, err
	}
	return Keyspace{
		Name: k.Name, ID: k.ID, V2: k.V2(), Kind: k.Kind, Etcd: k.Etcd(),
		RawPrefix: c.scope.Cached(keyspace.Raw).Whole(nil), TxnPrefix: txn.Whole(nil),
	}, nil
}

func (c *Client) rawKeys(ctx context.Context) (*scope.Keys, error) { return c.keys(ctx, keyspace.Raw) }
func (c *Client) txnKeys(ctx context.Context) (*scope.Keys, error) { return c.keys(ctx, keyspace.Txn) }

// keys returns the translation of keys. Every operation calls it before its first request.
func (c *Client) keys(ctx context.Context, m keyspace.Mode) (*scope.Keys, error) {
	if keys := c.scope.Cached(m); keys != nil {
		return keys, nil
	}

	var keys *scope.Keys
	err := c.lookUp(ctx, func(ctx context.Context) (err error) {
		keys, err = c.scope.LookUp(ctx, m)
		return err
	})
	return keys, err
}

// lookUp repeats a call to the scheduler until the call succeeds or the budget is spent.
func (c *Client) lookUp(ctx context.Context, ask func(context.Context) error) error {
	p := c.newRetrier("look up")
	asking, cancel := either(ctx, c.ctx)
	defer cancel()
	for {
		err := ask(asking)
		if err == nil {
			return nil
		}
		if err := c.afterLookup(ctx, &p, closedError(c.ctx, lookupError(err))); err != nil {
			return err
		}
	}
}
