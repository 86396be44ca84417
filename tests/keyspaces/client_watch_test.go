package keyspaces

import (
	"fmt"
	"iter"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func TestAWatchWithTheReadRightResolvesDeadTransactions(t *testing.T) {
	s := startAccessStory(t)
	_, _, err := keyspaceadmin.New(s.api).Create(s.ctx, keyspaceadmin.CreateRequest{Name: "app", Kind: "both"})
	require.NoError(t, err)
	s.confirmed(s.access.Grant(s.ctx, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: accessadmin.Read, Keyspace: "app"}}}))
	dial := func(user string) *client.Client {
		c := s.As(user).KV(client.Options{Keyspace: "app"})
		return c
	}
	for _, err = range dial("blog").Watch(s.ctx, client.Watch{Until: 1}) {
	}
	require.ErrorIs(t, err, client.ErrPermissionDenied)

	reader := dial("shop")
	next, stop := iter.Pull2(reader.Watch(s.ctx, client.Watch{Transactions: true}))
	defer stop()
	event, err, _ := next()
	require.NoError(t, err)

	// Each transaction locks two keys. The last one commits its primary key.
	require.NoError(t, dial("admin").Update(s.ctx, func(tx *client.Tx) error { return tx.Put([]byte("first"), nil) }))
	space, err := reader.Keyspace(s.ctx)
	require.NoError(t, err)
	r, store := s.Stores[0].Store().RegionFor(mvcc.EncodeKey(space.TxnPrefix)), tikvpb.NewTikvClient(s.As("admin").Dial(s.Stores[0].Addr()))
	header := &kvrpcpb.Context{RegionId: r.Id, RegionEpoch: r.RegionEpoch, ApiVersion: kvrpcpb.APIVersion_V2, KeyspaceId: space.ID}
	now := func() uint64 {
		now, err := reader.Now(s.ctx)
		require.NoError(t, err)
		return uint64(now)
	}
	var last *kvrpcpb.PrewriteRequest
	for i := range 20 {
		primary, secondary := fmt.Appendf(nil, "%sa%d", space.TxnPrefix, i), fmt.Appendf(nil, "%sb%d", space.TxnPrefix, i)
		last = &kvrpcpb.PrewriteRequest{Context: header, Mutations: []*kvrpcpb.Mutation{{Key: primary}, {Key: secondary}}, PrimaryLock: primary, StartVersion: now(), LockTtl: 1}
		if i == 19 {
			last.LockTtl = 3_600_000
		}
		response, err := store.KvPrewrite(s.ctx, last)
		require.NoError(t, err)
		require.True(t, response.RegionError == nil && len(response.Errors) == 0, "%v", response)
	}
	commit := now()
	_, err = store.KvCommit(s.ctx, &kvrpcpb.CommitRequest{Context: header, Keys: [][]byte{last.PrimaryLock}, StartVersion: last.StartVersion, CommitVersion: commit})
	require.NoError(t, err)

	var keys []string
	for uint64(event.Position.Time) < commit {
		event, err, _ = next()
		require.NoError(t, err)
		if event.Kind == client.EventPut {
			keys = append(keys, string(event.Key))
		}
	}
	require.Equal(t, []string{"first", "a19", "b19"}, keys)
}
