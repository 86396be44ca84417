package testcluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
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
	app := &App{cluster: c, client: c.KeyspaceOfKind(name, string(kind.Transactional))}
	c.control("App", func(ctx context.Context) error {
		k, err := app.client.Keyspace(ctx)
		if err == nil && k.Kind != kind.Transactional {
			return fmt.Errorf("keyspace %q is not only for transactions: give App a name of its own", name)
		}
		app.prefix = k.TxnPrefix
		return err
	})
	return app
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
