package keyspaces

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/testcluster"
)

// dyingStream drops all requests after the first commit.
type dyingStream struct {
	grpc.ClientStream
	dead *atomic.Bool
}

func (s dyingStream) SendMsg(m any) error {
	if s.dead.Load() {
		return nil
	}
	s.dead.Store(slices.ContainsFunc(m.(*tikvpb.BatchCommandsRequest).Requests, func(q *tikvpb.BatchCommandsRequest_Request) bool { return q.GetCommit() != nil }))
	return s.ClientStream.SendMsg(m)
}

// dieAfterPrimary commits the key "a" of a transaction, and leaves its lock on "z".
func dieAfterPrimary(t *testing.T, cluster *testcluster.Cluster, keyspace string, closing *sync.WaitGroup) *client.Tx {
	dead := new(atomic.Bool)
	dying := grpc.WithStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		s, err := open(ctx, d, conn, method, o...)
		return dyingStream{s, dead}, err
	})
	c, err := client.Dial(t.Context(), []string{cluster.Endpoint()}, nil, client.Options{Keyspace: keyspace, Protocol: client.TwoPhases, DialOptions: []grpc.DialOption{dying}})
	require.NoError(t, err)
	defer closing.Go(c.Close) // which waits for the secondary key
	k, err := c.Keyspace(t.Context())
	require.NoError(t, err)
	cluster.SplitTxn(append(k.TxnPrefix, 'm'))
	tx, err := c.Begin(t.Context())
	require.NoError(t, err)
	require.NoError(t, tx.Put([]byte("a"), []byte("new")))
	require.NoError(t, tx.Put([]byte("z"), []byte("new")))
	require.NoError(t, tx.Commit(t.Context()))
	return tx
}

// Collection may delete the commit of a primary key, so it must first commit the secondary keys, also
// where a V1 client sees no locks.
func TestCollectionCommitsTheLocksOfADeadClient(t *testing.T) {
	t.Parallel()
	cluster, ctx := testcluster.Start(t, testcluster.Stores(1)), t.Context()
	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	api := admin.NewClient("http://"+cluster.Endpoint(), web.Do)
	clients, dead := map[string]*client.Client{}, map[string]*client.Tx{}
	var closing sync.WaitGroup
	defer closing.Wait()
	for name, prefix := range map[string]string{"enabled": "", "disabled": "", "forced": "", "prefix": "p/"} {
		clients[name] = cluster.PrefixKeyspace(name, []byte(prefix))
		dead[name] = dieAfterPrimary(t, cluster, name, &closing)
		h, err := clients[name].History(ctx, []byte("z"))
		require.NoError(t, err)
		require.NotNil(t, h.Lock)
	}
	disabled := []string{"disabled", "forced", "prefix"}
	for _, name := range disabled {
		_, _, err := keyspaceadmin.New(api).Disable(ctx, name)
		require.NoError(t, err)
		wait.Until(t, "the keyspace is disabled", func() bool {
			err := clients[name].Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte("other"), nil) })
			return errors.Is(err, client.ErrKeyspaceDisabled)
		})
		_, err = client.Dial(ctx, []string{cluster.Endpoint()}, nil, client.Options{Keyspace: name})
		require.ErrorIs(t, err, client.ErrKeyspaceDisabled)
	}
	ended, _, err := api.EndTransaction(ctx, uint64(dead["forced"].StartTS()), admin.EndRequest{})
	require.NoError(t, err)
	require.Equal(t, 1, ended.Parts[0].Locks)

	cluster.Advance(4 * time.Hour)
	point := cluster.RunGC()
	for name, tx := range dead {
		require.Greater(t, point, tx.CommitTS())
		c, err := client.Dial(ctx, []string{cluster.Endpoint()}, nil, client.Options{Keyspace: name, AllKeyspaces: true})
		require.NoError(t, err)
		defer c.Close()
		want := client.History{Records: []client.Record{{Effect: client.EffectPut, Start: tx.StartTS(), Commit: tx.CommitTS(), Value: []byte("new")}}}
		for _, key := range []string{"a", "z"} {
			h, err := c.History(ctx, []byte(key))
			require.NoError(t, err)
			require.Equal(t, want, h, "%s in %s", key, name)
		}
	}
}
