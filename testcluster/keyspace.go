package testcluster

import (
	"context"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	flotillanet "github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// Keyspace creates a transactional keyspace of API V2 unless it exists, and returns a new client of
// it, which is closed with the cluster. A cluster without data becomes transactional.
//
// [Cluster.Leader] and [Cluster.SplitTxn] take this keyspace's keys with the prefixes from
// [client.Client.Keyspace]. The methods of [Cluster.App] need no prefixes.
func (c *Cluster) Keyspace(name string) *client.Client {
	c.t.Helper()
	return c.PrefixKeyspace(name, nil)
}

// KeyspaceOfKind is like Keyspace with the kind "transactional", "raw" or "both". With both kinds,
// the client's Get and Put work on raw keys, which transactions do not see.
func (c *Cluster) KeyspaceOfKind(name, kind string) (kv *client.Client) {
	c.t.Helper()
	c.control("Keyspace", func(ctx context.Context) (err error) {
		if err := c.createKeyspace(ctx, keyspaceadmin.CreateRequest{Name: name, Kind: kind}); err != nil {
			return err
		}
		if kv, err = client.Dial(ctx, c.cluster.Endpoints(), nil, client.Options{Keyspace: name, Logger: c.log}); err == nil {
			c.clients.inKeyspaces = append(c.clients.inKeyspaces, kv)
		}
		return err
	})
	return kv
}

// createKeyspace returns when the keyspace is enabled, or exists in a state that Dial explains.
func (c *Cluster) createKeyspace(ctx context.Context, req keyspaceadmin.CreateRequest) error {
	web := flotillanet.HTTPClient(nil)
	defer web.CloseIdleConnections()

	api := keyspaceadmin.New(admin.NewClient("http://"+c.Endpoint(), web.Do))
	return retry(ctx, func() error {
		_, _, err := api.Create(ctx, req)
		if err == nil {
			return nil
		}

		// On a busy machine, the scheduler may lose its leadership, and finishes the creation afterwards.
		k, _, missing := api.Show(ctx, req.Name)
		switch entry, _ := errcode.Of(err); {
		case missing == nil && k.State != keyspaceadmin.Creating:
			return nil
		case missing == nil, entry.Code == errcode.Unavailable:
			return err
		}
		return final{err}
	})
}

// PrefixKeyspace is like Keyspace for the keys that begin with prefix. It has the kind of its
// cluster, which the option [Raw] makes raw.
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
