package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client"
)

// txnRecorder keeps the last transaction that a client has sent.
type txnRecorder struct {
	pb.KVClient
	last *pb.TxnRequest
}

func (r *txnRecorder) Txn(_ context.Context, request *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	r.last = request
	return &pb.TxnResponse{Succeeded: true}, nil
}

// Our transactions of three keys read nothing, so etcd must not have to read either.
func TestEtcdComparesKeysOnlyOnRequest(t *testing.T) {
	sent := &txnRecorder{}
	e := &etcd{clients: []*clientv3.Client{{KV: clientv3.NewKVFromKVClient(sent, nil)}}}
	pairs := []client.Pair{{Key: key(0)}, {Key: key(1)}, {Key: key(2)}}

	require.NoError(t, e.commit(t.Context(), 0, pairs))
	require.Len(t, sent.last.Success, 3)
	require.Empty(t, sent.last.Compare)

	e.compares = true
	require.NoError(t, e.commit(t.Context(), 0, pairs))
	require.Len(t, sent.last.Compare, 3)
}
