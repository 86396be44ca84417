package client_test

import (
	"context"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client"
)

// forCAS is a Transport that records that field of each request.
type forCAS struct {
	*fakeCluster
	seen []bool
}

func (f *forCAS) Call(_ context.Context, store uint64, r *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, error) {
	f.seen = append(f.seen, r.GetRawPut().GetForCas() || r.GetRawDelete().GetForCas() || r.GetRawBatchPut().GetForCas() || r.GetRawBatchDelete().GetForCas())
	answer, _ := f.stores[store].serve(r)
	return answer, nil
}

func TestEveryRawWriteSetsForCAS(t *testing.T) {
	ctx, key, f := withTimeout(t), []byte("a"), &forCAS{fakeCluster: newFake(t, 1)}
	c := f.client(client.Options{Transport: f})
	require.NoError(t, c.Put(ctx, key, key))
	require.NoError(t, c.Delete(ctx, key))
	require.NoError(t, c.BatchPut(ctx, []client.Pair{{Key: key}}, 0))
	require.NoError(t, c.BatchDelete(ctx, [][]byte{key}))
	require.Equal(t, []bool{true, true, true, true}, f.seen)
}

func TestARefusedStreamIsFinalForSentAndQueuedWrites(t *testing.T) {
	ctx, f, denied := withTimeout(t), newFake(t, 1), status.Error(codes.PermissionDenied, "permission denied: no")
	f.hangUp = func(uint64) (bool, error) { return true, denied }
	early := grpc.WithStreamInterceptor(func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, grpc.Streamer, ...grpc.CallOption) (grpc.ClientStream, error) {
		return nil, denied
	})
	var writers sync.WaitGroup
	for _, options := range [][]grpc.DialOption{nil, {early}} {
		c := f.client(client.Options{DialOptions: options})
		for range 8 {
			writers.Go(func() { assert.ErrorIs(t, c.Put(ctx, []byte("a"), nil), client.ErrPermissionDenied) })
		}
	}
	writers.Wait()
}
