package testcluster

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
)

// Keyspace creates a keyspace of API V2 unless it exists, and returns a new client of it, which is
// closed with the cluster. A cluster without data becomes transactional.
//
// The keyspace has no kind, so the client's Get and Put work on raw keys, which transactions do not
// see. To test an application, use [Cluster.App] instead. [Cluster.Leader] and [Cluster.SplitTxn] take
// this keyspace's keys with the prefixes from [client.Client.Keyspace].
func (c *Cluster) Keyspace(name string) *client.Client {
	c.t.Helper()
	return c.PrefixKeyspace(name, nil)
}

// PrefixKeyspace is like Keyspace for the keys that begin with prefix. To get a raw cluster, call
// [Cluster.SplitRaw] first, which needs no keys.
func (c *Cluster) PrefixKeyspace(name string, prefix []byte) (kv *client.Client) {
	c.t.Helper()
	c.control("Keyspace", func(ctx context.Context) (err error) {
		if kv, err = c.cluster.Keyspace(ctx, name, prefix); err == nil {
			c.clients.inKeyspaces = append(c.clients.inKeyspaces, kv)
		}
		return err
	})
	return kv
}
