package etcdapi_test

import (
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestRenewalsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	ttls := map[int64]int64{d.grant(): 7200, d.grant(): 7200, 1: 0}
	ids := slices.Repeat(slices.Collect(maps.Keys(ttls)), 300)

	stream, err := pb.NewLeaseClient(d.clients[1].ActiveConnection()).LeaseKeepAlive(d.ctx)
	require.NoError(t, err)
	for _, id := range ids {
		require.NoError(t, stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
	}
	require.NoError(t, stream.CloseSend())

	for _, id := range ids {
		r, err := stream.Recv()
		require.NoError(t, err)
		require.Equal(t, id, r.ID)
		require.Equal(t, ttls[id], r.TTL)
	}
	_, err = stream.Recv()
	require.ErrorIs(t, err, io.EOF)
}
