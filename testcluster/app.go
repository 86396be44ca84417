package testcluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	flotillanet "github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// App is the keyspace of an application. Its methods take keys as the application does, without the
// keyspace's prefix.
type App struct {
	cluster *Cluster
	client  *client.Client
	prefix  []byte
}

// App creates a keyspace as flotilla app add does in production, unless the keyspace exists. The
// keyspace is of API V2, and accepts only transactional keys. A cluster without data becomes
// transactional.
func (c *Cluster) App(name string) *App {
	c.t.Helper()
	app := &App{cluster: c}
	c.control("App", func(ctx context.Context) (err error) {
		if err := c.createTransactional(ctx, name); err != nil {
			return err
		}
		app.client, err = client.Dial(ctx, c.cluster.Endpoints(), nil, client.Options{Keyspace: name, Logger: c.log})
		if err != nil {
			return err
		}
		c.clients.inKeyspaces = append(c.clients.inKeyspaces, app.client)

		k, err := app.client.Keyspace(ctx)
		if err == nil && k.Kind != kind.Transactional {
			return fmt.Errorf("keyspace %q is not only for transactions: give App a name of its own", name)
		}
		app.prefix = k.TxnPrefix
		return err
	})
	return app
}

// createTransactional returns when the keyspace is enabled, or exists in a state that Dial explains.
func (c *Cluster) createTransactional(ctx context.Context, name string) error {
	web := flotillanet.HTTPClient(nil)
	defer web.CloseIdleConnections()

	api := keyspaceadmin.New(admin.NewClient("http://"+c.Endpoint(), web.Do))
	return retry(ctx, func() error {
		_, _, err := api.Create(ctx, keyspaceadmin.CreateRequest{Name: name, Kind: string(kind.Transactional)})
		if err == nil {
			return nil
		}

		// On a busy machine, the scheduler may lose its leadership, and finishes the creation afterwards.
		k, _, missing := api.Show(ctx, name)
		switch entry, _ := errcode.Of(err); {
		case missing == nil && k.State != keyspaceadmin.Creating:
			return nil
		case missing == nil, entry.Code == errcode.Unavailable:
			return err
		}
		return final{err}
	})
}

// Client returns a client of the keyspace, which is closed with the cluster.
func (a *App) Client() *client.Client { return a.client }

// Leader is like [Cluster.Leader] for a key of the application. To crash that store, pass the result
// to [Cluster.Kill].
func (a *App) Leader(key []byte) Member {
	a.cluster.t.Helper()
	return a.cluster.Leader(slices.Concat(a.prefix, key))
}

// Split is like [Cluster.SplitTxn] for keys of the application.
func (a *App) Split(keys ...[]byte) {
	a.cluster.t.Helper()
	whole := make([][]byte, len(keys))
	for i, key := range keys {
		whole[i] = slices.Concat(a.prefix, key)
	}
	a.cluster.SplitTxn(whole...)
}
