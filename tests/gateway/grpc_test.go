package gateway

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/codec"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/testcluster"
)

// The limits that the manual states.
const (
	maxKey   = 8 << 10
	maxValue = 6 << 20
)

// rpcContext limits the calls of a test.
func rpcContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	t.Cleanup(cancel)
	return ctx
}

// beginRPC sends messages or plain bytes to a method, and does not read the response.
func beginRPC(ctx context.Context, t *testing.T, conn *grpc.ClientConn, method string, messages ...any) grpc.ClientStream {
	t.Helper()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/flotilla.v1.KV/"+method, codec.CallOption())
	require.NoError(t, err)
	for _, m := range messages {
		if data, plain := m.([]byte); plain {
			m = mem.BufferSlice{mem.SliceBuffer(data)}
		}
		_ = stream.SendMsg(m) // RecvMsg reports the error
	}
	require.NoError(t, stream.CloseSend())
	return stream
}

// assertRPCError reads a stream to its end, and checks the status, the trailer and the message.
func assertRPCError(t *testing.T, stream grpc.ClientStream, want codes.Code, code, text string) {
	t.Helper()
	var err error
	for err == nil {
		err = stream.RecvMsg(new(emptypb.Empty))
	}
	assert.Equal(t, want, status.Code(err), err)
	assert.Equal(t, []string{code}, stream.Trailer().Get("flotilla-error-code"), err)
	assert.ErrorContains(t, err, text)
}

func TestGRPCServesEveryMethod(t *testing.T) {
	t.Parallel()
	g := startGateway(t, testcluster.Start(t, testcluster.Stores(1)).Endpoint())
	ctx, key := rpcContext(t), []byte("a//\x00")
	put, err := g.kv.Put(ctx, &pb.PutRequest{Txn: true, Key: key, Value: []byte("one")})
	require.NoError(t, err)
	scan, err := g.kv.Scan(ctx, &pb.ScanRequest{})
	require.NoError(t, err)
	require.Equal(t, key, scan.Pairs[0].Key)
	position, err := client.ParsePosition(scan.Position)
	require.NoError(t, err)
	require.NotZero(t, position.Cluster, "the gateway learns the id after its start")

	watch, err := g.kv.Watch(ctx, &pb.WatchRequest{})
	require.NoError(t, err)
	require.NoError(t, watch.RecvMsg(new(pb.WatchResponse)))
	long := bytes.Repeat([]byte("two"), 100_000)
	txn, err := g.kv.Txn(ctx, &pb.TxnRequest{
		Conditions: []*pb.Condition{{Key: key, Test: &pb.Condition_Etag{Etag: put.Etag}}},
		Success:    []*pb.Operation{{Op: pb.Operation_PUT, Key: key, Value: long}},
	}, grpc.UseCompressor("gzip"))
	require.NoError(t, err)
	require.True(t, txn.Succeeded)
	batch, err := g.kv.Batch(ctx, &pb.BatchRequest{Operations: []*pb.Operation{{Op: pb.Operation_GET, Key: key}}}, grpc.UseCompressor("gzip"))
	require.NoError(t, err)
	require.True(t, bytes.Equal(long, batch.Results[0].Value))

	stale := &pb.DeleteRequest{Key: key, IfMatch: []string{put.Etag}}
	assertRPCError(t, beginRPC(ctx, t, g.conn, "Delete", stale), codes.FailedPrecondition, "failed_precondition", "")
	_, err = g.kv.Delete(ctx, &pb.DeleteRequest{Key: key})
	require.NoError(t, err)
	assertRPCError(t, beginRPC(ctx, t, g.conn, "Get", &pb.GetRequest{Key: key}), codes.NotFound, "not_found", "")

	var values []byte
	for e := new(pb.WatchResponse); e.Event != pb.WatchResponse_DELETE; values = append(values, e.Value...) {
		e, err = watch.Recv()
		require.NoError(t, err)
	}
	require.True(t, bytes.HasSuffix(values, long)) // a reset may precede it

	for _, size := range []int{0, 1000, 256 << 10, maxValue} { // around the pieces of a response
		value := bytes.Repeat([]byte("1234567"), size/7+1)[:size]
		_, err := g.kv.Put(ctx, &pb.PutRequest{Key: []byte("b"), Value: value})
		require.NoError(t, err)
		got, err := g.kv.Get(ctx, &pb.GetRequest{Key: []byte("b")})
		require.NoError(t, err)
		require.True(t, bytes.Equal(value, got.Value), size)
	}
	_, metrics := g.do("GET", "/metrics", "")
	require.Contains(t, metrics, `flotilla_gateway_requests_total{call="get",code="not_found",protocol="grpc"} 1`)
}

func TestGRPCIncrementsAndReadsThePast(t *testing.T) {
	t.Parallel()
	g := startGateway(t, testcluster.Start(t, testcluster.Stores(1)).Endpoint())
	ctx, key := rpcContext(t), []byte("a/n")
	txn, err := g.kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.Operation{
		{Op: pb.Operation_INCREMENT, Key: key, TtlSeconds: 3600},
		{Op: pb.Operation_INCREMENT, Key: key, Amount: &pb.Operation_Delta{Delta: -3}},
	}})
	require.NoError(t, err)
	require.Equal(t, "-2", string(txn.Results[1].Value))

	deleted, err := g.kv.Delete(ctx, &pb.DeleteRequest{Prefix: []byte("a/")})
	require.NoError(t, err)
	require.EqualValues(t, 1, deleted.Deleted)
	require.Greater(t, deleted.CommitTs, txn.CommitTs)

	got, err := g.kv.Get(ctx, &pb.GetRequest{Past: &pb.PastKey{Key: key, At: txn.Position}})
	require.NoError(t, err)
	require.Equal(t, "-2", string(got.Value))
	require.NotZero(t, got.TtlSeconds)

	scan, err := g.kv.Scan(ctx, &pb.ScanRequest{PageToken: "at:" + txn.Position})
	require.NoError(t, err)
	require.Len(t, scan.Pairs, 1)
	require.Equal(t, got.Deadline, scan.Pairs[0].Deadline)

	both := &pb.GetRequest{Key: key, Past: &pb.PastKey{At: txn.Position}} // an earlier release would read the present
	assertRPCError(t, beginRPC(ctx, t, g.conn, "Get", both), codes.InvalidArgument, "invalid_request", "both")
}

func TestGRPCAnswersBadInputWithACode(t *testing.T) {
	t.Parallel()
	g := startGateway(t, testcluster.Start(t, testcluster.Stores(1)).Endpoint())
	compressing := dialGateway(t, g.Addr(), grpc.WithDefaultCallOptions(grpc.UseCompressor("gzip")))
	huge, key := make([]byte, 8<<20), []byte("k")
	for method, requests := range map[string][]proto.Message{
		"Get":    {&pb.GetRequest{}, &pb.GetRequest{Key: huge[:maxKey+1]}},
		"Put":    {&pb.PutRequest{Key: key, Value: huge[:maxValue+1]}, &pb.PutRequest{Key: key, TtlSeconds: 1 << 63}},
		"Delete": {&pb.DeleteRequest{}, &pb.DeleteRequest{Key: key, IfMatch: make([]string, 20_000)}},
		"Scan":   {&pb.ScanRequest{PageToken: "?"}},
		"Batch":  {&pb.BatchRequest{Operations: []*pb.Operation{{Op: 99, Key: key}}}, &pb.BatchRequest{Operations: make([]*pb.Operation, 20_000)}},
		"Txn":    {&pb.TxnRequest{Conditions: []*pb.Condition{{Key: key}}}, &pb.TxnRequest{Failure: []*pb.Operation{{}}}},
		"Watch":  {&pb.WatchRequest{Since: "yesterday"}, &pb.WatchRequest{Start: []byte("z"), End: key}},
	} {
		t.Run(method, func(t *testing.T) {
			invalid := func(conn *grpc.ClientConn, text string, messages ...any) {
				t.Helper()
				assertRPCError(t, beginRPC(rpcContext(t), t, conn, method, messages...), codes.InvalidArgument, "invalid_request", text)
			}
			for _, request := range requests {
				invalid(g.conn, "", request)
			}
			invalid(g.conn, "exactly one request")
			invalid(g.conn, "exactly one request", []byte{}, []byte{})
			invalid(g.conn, "is not a flotilla.v1."+method+"Request", []byte(`{"key": "k"}`))
			invalid(g.conn, "UTF-8", []byte("\x0a\x01\xff"))
			invalid(g.conn, "larger than 7 MiB", huge)
			if method == "Put" {
				invalid(compressing, "larger than 7 MiB", huge)
			}
		})
	}
}
