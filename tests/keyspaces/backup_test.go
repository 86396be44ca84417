package keyspaces

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestBackupsNeedOnlyTheRightsOnTheirKeys(t *testing.T) {
	s, plain := startAccessStory(t), testcluster.Start(t, testcluster.Stores(1))
	as := func(user string) backup.Cluster {
		return backup.Cluster{Endpoints: s.Endpoints(), TLS: new(s.Certs.Config(user))}
	}
	grant := func(right, name string) {
		s.confirmed(s.access.Grant(s.ctx, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: right, Keyspace: name}}}))
	}
	var notes strings.Builder
	o := backup.Options{StateDir: t.TempDir(), Notify: func(text string) { notes.WriteString(text) }}
	create := func(c backup.Cluster, dir, name string) error {
		_, err := backup.Create(s.ctx, c, dir, backup.CreateOptions{Options: o, Keyspace: name})
		return err
	}
	restore := func(c backup.Cluster, dir, name string, keys uint64) error {
		r, err := backup.Restore(s.ctx, c, dir, backup.RestoreOptions{Options: o, Keyspace: name})
		require.Equal(t, keys, r.Keys, err)
		return err
	}
	keyspaces := keyspaceadmin.New(s.api)
	for name, prefix := range map[string]string{"orders": "", "copy": "", "volume": "v/"} {
		_, _, err := keyspaces.Create(s.ctx, withAllKinds(name, prefix))
		require.NoError(t, err)
	}

	// One file has keys of a prefix keyspace and others, which no transaction of a user may mix.
	seed, old, one, whole, other := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir(), backup.Cluster{Endpoints: []string{plain.Endpoint()}}
	for _, key := range []string{"u", "v/1"} {
		require.NoError(t, plain.Client().Update(s.ctx, func(tx *client.Tx) error { return tx.Put([]byte(key), nil) }))
	}
	require.NoError(t, create(other, old, ""))
	grant(accessadmin.Write, "volume")
	require.NoError(t, restore(as("shop"), old, "", 2))
	s.confirmed(s.access.Revoke(s.ctx, outsideGrant("shop")))

	kv := plain.KeyspaceOfKind("seed", "both")
	require.NoError(t, kv.Put(s.ctx, nil, []byte("the empty key")))
	require.NoError(t, kv.Update(s.ctx, func(tx *client.Tx) error { return tx.Put([]byte("k"), nil) }))
	require.NoError(t, create(other, seed, "seed"))
	require.ErrorContains(t, restore(as("shop"), seed, "orders", 0), "permission denied")
	require.ErrorContains(t, create(as("shop"), one, "orders"), `may not read the keyspace "orders"`)
	grant(accessadmin.Write, "orders")
	grant(accessadmin.Write, "copy")
	require.NoError(t, restore(as("shop"), seed, "orders", 2))
	require.ErrorContains(t, create(as("shop"), one, "orders"), "needs the right hold")
	grant(accessadmin.Hold, "")
	require.NoError(t, create(as("shop"), one, "orders"))
	require.NoError(t, restore(as("shop"), one, "copy", 2))
	require.Empty(t, notes.String())

	_, _, err := keyspaces.Disable(s.ctx, "copy")
	s.confirmed(nil, nil, err)
	require.ErrorContains(t, create(as("shop"), whole, ""),
		`may not read the keyspace "DEFAULT", nor the disabled keyspace "copy", nor the keys outside all keyspaces, nor the grants of other users`)
	entries, err := backup.List(s.ctx, whole)
	require.NoError(t, err)
	require.Empty(t, entries)
	require.NoError(t, create(as("admin"), whole, ""))
	require.ErrorContains(t, restore(as("shop"), whole, "", 0), "only an administrator")

	other.Endpoints[0] = testcluster.Start(t, testcluster.Stores(1)).Endpoint()
	require.ErrorContains(t, restore(other, whole, "", 0), "this cluster has no TLS")
	restored, err := backup.Restore(s.ctx, other, whole, backup.RestoreOptions{Options: o, WithoutPermissions: true})
	require.NoError(t, err)
	require.EqualValues(t, 6, restored.Keys)
	require.Contains(t, notes.String(), "until you run flotilla access enable")

	for user, name := range map[string]string{"shop": "orders", "admin": ""} {
		dir := t.TempDir()
		for layer := range 2 {
			added, err := backup.CreateIncremental(s.ctx, as(user), dir, backup.ChainOptions{CreateOptions: backup.CreateOptions{Options: o, Keyspace: name}})
			require.NoError(t, err, user)
			require.Equal(t, layer, added.Layer, user)
		}
		released, err := backup.Release(s.ctx, as(user), dir, backup.ReleaseOptions{})
		require.NoError(t, err, user)
		require.Len(t, released, 1)
	}
}

func TestARestoreContinuesAfterItsQuotaIsRaised(t *testing.T) {
	s, plain, dir := startAccessStory(t), testcluster.Start(t, testcluster.Stores(1)), t.TempDir()
	require.NoError(t, s.Stores[0].Kill(s.ctx))
	s.StartStore(0, func(c *node.Config) { c.RaftStore.SplitCheckInterval = quantity.Second / 5 })
	kv, o := plain.KeyspaceOfKind("orders", "both"), backup.Options{StateDir: t.TempDir(), Parallel: 1}
	require.NoError(t, kv.Put(s.ctx, []byte("first file"), make([]byte, 1<<20)))
	require.NoError(t, kv.Update(s.ctx, func(tx *client.Tx) error { return tx.Put([]byte("second file"), nil) }))
	_, err := backup.Create(s.ctx, backup.Cluster{Endpoints: []string{plain.Endpoint()}}, dir, backup.CreateOptions{Options: o, Keyspace: "orders"})
	require.NoError(t, err)

	keyspaces := keyspaceadmin.New(s.api)
	_, _, err = keyspaces.Create(s.ctx, keyspaceadmin.CreateRequest{Name: "orders", Kind: "both", Quota: keyspaceadmin.Quota{Bytes: 100 << 10}})
	require.NoError(t, err)
	s.confirmed(s.access.Grant(s.ctx, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: accessadmin.Write, Keyspace: "orders"}}}))
	awaitFull := sync.OnceFunc(func() {
		wait.Passes(t, func(t *assert.CollectT) {
			k, _, err := keyspaces.Show(s.ctx, "orders")
			require.NoError(t, err)
			require.True(t, k.Full)
		})
		s.confirmed(nil, nil, nil)
	})
	var notes strings.Builder
	o.Notify = func(text string) { notes.WriteString(text) }
	o.Progress = func(p backup.Progress) {
		if p.Step == "loading" && p.Keys > 0 {
			awaitFull()
		}
	}
	shop := backup.Cluster{Endpoints: s.Endpoints(), TLS: new(s.Certs.Config("shop"))}
	_, err = backup.Restore(s.ctx, shop, dir, backup.RestoreOptions{Options: o})
	require.ErrorIs(t, err, client.ErrKeyspaceFull)
	require.Contains(t, notes.String(), "exceed the quota")

	_, _, err = keyspaces.SetQuota(s.ctx, "orders", keyspaceadmin.QuotaRequest{Bytes: new(uint64(1 << 30))})
	s.confirmed(nil, nil, err)
	restored, err := backup.Restore(s.ctx, shop, dir, backup.RestoreOptions{Options: o})
	require.NoError(t, err)
	require.EqualValues(t, 2, restored.Keys)
	require.Contains(t, notes.String(), "continuing the restore")
}

// withAllKinds asks for a prefix keyspace or, without a prefix, for a keyspace with both kinds.
func withAllKinds(name, prefix string) keyspaceadmin.CreateRequest {
	if prefix == "" {
		return keyspaceadmin.CreateRequest{Name: name, Kind: keyspaceadmin.BothKinds}
	}
	return keyspaceadmin.CreateRequest{Name: name, Prefix: []byte(prefix)}
}
