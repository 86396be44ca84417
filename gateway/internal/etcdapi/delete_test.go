package etcdapi_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// fill puts keys in order, ten in a transaction.
func (d *deployment) fill(keys int, pair func(i int) (key, value string)) {
	for first := 0; first < keys; first += 10 {
		var puts []clientv3.Op
		for i := first; i < min(first+10, keys); i++ {
			puts = append(puts, clientv3.OpPut(pair(i)))
		}
		_, err := d.clients[0].Txn(d.ctx).Then(puts...).Commit()
		require.NoError(d.t, err)
	}
}

func largePair(i int) (key, value string) {
	return fmt.Sprintf("k/%03d", i), string(bytes.Repeat([]byte{byte(i)}, 100<<10))
}

// watchFrom opens a stream with one watch of the keys of largePair.
func (d *deployment) watchFrom(revision int64, r *pb.WatchCreateRequest) pb.Watch_WatchClient {
	stream, err := pb.NewWatchClient(d.clients[1].ActiveConnection()).Watch(d.ctx, grpc.MaxCallRecvMsgSize(64<<20))
	require.NoError(d.t, err)
	if r.Key == nil {
		r.Key = []byte("k/")
	}
	r.RangeEnd, r.StartRevision = []byte("k0"), revision
	require.NoError(d.t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}))

	created, err := stream.Recv()
	require.NoError(d.t, err)
	require.True(d.t, created.Created)
	return stream
}

func TestWatchesOfADeletionThatExceedsAResponse(t *testing.T) {
	t.Parallel()
	const keys = 400
	d := deployWithoutGateways(t)
	d.memory = 64 << 20
	d.addGateway()
	d.addGateway()
	d.fill(keys, largePair)

	// receive requires the deletions from a key on, and returns the number of responses.
	receive := func(stream pb.Watch_WatchClient, next int, withPrevious bool) (responses int) {
		for ; next < keys; responses++ {
			r, err := stream.Recv()
			require.NoError(t, err)
			for _, event := range r.Events {
				key, value := largePair(next)
				require.Equal(t, key, string(event.Kv.Key))
				require.Equal(t, withPrevious, event.PrevKv != nil)
				require.True(t, !withPrevious || value == string(event.PrevKv.Value), "the value of %s", key)
				next++
			}
			require.Equal(t, next < keys, r.Fragment)
		}
		return responses
	}

	live := d.watchFrom(0, &pb.WatchCreateRequest{PrevKv: true, Fragment: true})
	deleted, err := d.clients[0].Delete(d.ctx, "k/", clientv3.WithPrefix())
	require.NoError(t, err)
	require.EqualValues(t, keys, deleted.Deleted)
	revision := deleted.Header.Revision

	require.GreaterOrEqual(t, receive(live, 0, true), 20)
	require.Equal(t, 1, receive(d.watchFrom(revision, &pb.WatchCreateRequest{}), 0, false))
	require.Equal(t, 1, receive(d.watchFrom(revision, &pb.WatchCreateRequest{Key: []byte("k/300"), PrevKv: true}), 300, true))

	tooLarge := <-d.clients[1].Watch(d.ctx, "k/", clientv3.WithPrefix(), clientv3.WithRev(revision), clientv3.WithPrevKV())
	require.Empty(t, tooLarge.Events)
	require.ErrorContains(t, tooLarge.Err(), "watch with fragments or without prev_kv")
}

func TestTheSettingThatDividesDeletions(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes 35 MB of keys")
	}
	t.Parallel()
	const keys = 5000
	d := deploy(t)
	longPair := func(i int) (key, value string) { return fmt.Sprintf("k/%07000d", i), "v" }
	d.fill(keys, longPair)
	c, all := d.clients[1], clientv3.WithPrefix()

	// Without a revision, the watch of a gateway that lags behind would also get the last puts.
	filled, err := c.Get(d.ctx, "none")
	require.NoError(t, err)
	afterPuts := clientv3.WithRev(filled.Header.Revision + 1)
	events := d.clients[0].Watch(d.ctx, "k/", all, afterPuts, clientv3.WithCreatedNotify(), clientv3.WithPrevKV())
	require.True(t, (<-events).Created)

	_, err = c.Delete(d.ctx, "k/", all)
	require.ErrorContains(t, err, "flotilla keyspace deletions NAME --divide")

	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	api := keyspaceadmin.New(admin.NewClient("http://"+d.cluster.Endpoint(), web.Do))
	_, _, err = api.SetDeletions(d.ctx, "etcd", keyspaceadmin.DeletionsRequest{Divide: new(true)})
	require.NoError(t, err)

	var deleted *clientv3.DeleteResponse
	wait.NoError(t, "the gateway knows the setting", func() (err error) {
		deleted, err = c.Delete(d.ctx, "k/", all)
		return err
	})
	require.EqualValues(t, keys, deleted.Deleted)
	require.NotZero(t, deleted.Header.ClusterId)

	for next := 0; next < keys; {
		r := <-events
		require.NoError(t, r.Err())
		for _, event := range r.Events {
			key, value := longPair(next)
			require.Equal(t, clientv3.EventTypeDelete, event.Type, "event %d", next)
			require.True(t, key == string(event.Kv.Key), "event %d has key %s", next, bytes.TrimLeft(event.Kv.Key, "k/0"))
			require.Equal(t, value, string(event.PrevKv.Value), "event %d", next)
			next++
		}
	}

	d.fill(keys, longPair)
	_, err = c.Txn(d.ctx).Then(clientv3.OpDelete("k/", all)).Commit()
	require.True(t, etcdstore.IsTooLarge(err), "a transaction is not divided: %v", err)
	_, err = c.Delete(d.ctx, "k/", all, clientv3.WithPrevKV())
	require.True(t, etcdstore.IsTooLarge(err), "nor is a deletion with prev_kv: %v", err)
}
