package keyspaces

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/authority"
)

// Each kind of response carries a refusal in a place of its own.
func TestTheGoClientReportsMissingRights(t *testing.T) {
	s := startAccessStory(t)
	ctx, key := s.ctx, []byte("key")
	_, _, err := keyspaceadmin.New(s.api).Create(ctx, keyspaceadmin.CreateRequest{Name: "app", Kind: "both"})
	require.NoError(t, err)
	s.confirmed(s.access.Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: accessadmin.Write, Keyspace: "app"}}}))
	for user, want := range map[string]error{"shop": nil, "blog": client.ErrPermissionDenied} {
		c := s.As(user).KV(client.Options{Keyspace: "app"})
		check := func(results ...any) {
			t.Helper()
			err, _ := results[len(results)-1].(error)
			require.ErrorIs(t, err, want)
			require.False(t, client.IsOutcomeUnknown(err))
		}
		check(c.Put(ctx, key, key))
		check(c.Get(ctx, key))
		check(c.BatchGet(ctx, [][]byte{key}))
		check(c.Scan(ctx, client.Scan{}))
		check(c.Checksum(ctx, nil, nil))
		check(c.CompareAndSwap(ctx, key, nil, key, 0))
		check(c.DeleteRange(ctx, nil, nil))
		check(c.History(ctx, key))
		for _, pessimistic := range []bool{false, true} {
			check(c.UpdateWith(ctx, client.TxOptions{Pessimistic: pessimistic}, func(tx *client.Tx) error { return tx.Put(key, key) }))
		}
		tx, err := c.Begin(ctx)
		require.NoError(t, err)
		check(tx.Get(ctx, key))
		check(tx.BatchGet(ctx, [][]byte{key}))
		for _, err = range tx.Range(ctx, client.Scan{}) {
		}
		check(err)
	}
}

// The user has a permission on one keyspace only, so the first request, which is raw, could be rejected
// for that and not for its kind.
func TestPlainCallsFindTheKindOfAKeyspaceWithPermissions(t *testing.T) {
	s := startAccessStory(t)
	ctx, key := s.ctx, []byte("key")
	s.AddCertificate("tenant", authority.Client)
	create := func(req keyspaceadmin.CreateRequest) *client.Client {
		_, _, err := keyspaceadmin.New(s.api).Create(ctx, req)
		require.NoError(t, err)
		grant := accessadmin.Grant{User: "tenant", Right: accessadmin.Write, Keyspace: req.Name}
		s.confirmed(s.access.Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{grant}}))
		return s.As("tenant").KV(client.Options{Keyspace: req.Name})
	}

	for _, req := range []keyspaceadmin.CreateRequest{{Name: "app", Kind: "transactional"}, {Name: "prefixed", Prefix: []byte("p/")}} {
		require.NoError(t, create(req).Put(ctx, key, key), req.Name)
		pairs, err := s.As("tenant").KV(client.Options{Keyspace: req.Name}).Scan(ctx, client.Scan{})
		require.NoError(t, err, req.Name)
		require.Equal(t, []client.Pair{{Key: key, Value: key}}, pairs)
	}
	require.NoError(t, s.As("shop").KV(client.Options{}).Put(ctx, key, key), "outside keyspaces")

	etcd := create(keyspaceadmin.CreateRequest{Name: "etcd", Kind: "transactional", Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd}})
	_, _, err := etcd.Get(ctx, key)
	require.ErrorContains(t, err, "is transactional")
	require.ErrorContains(t, etcd.Put(ctx, key, key), "is transactional")
}
