package watches

import (
	"crypto/rand"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func TestProtocolThroughReflection(t *testing.T) {
	c := startPlain(t, 1)
	c.put(false, "key", []byte("old"))
	conn := c.dial(0)
	info, err := reflectionpb.NewServerReflectionClient(conn).ServerReflectionInfo(c.ctx)
	require.NoError(t, err)
	require.NoError(t, info.Send(&reflectionpb.ServerReflectionRequest{
		MessageRequest: &reflectionpb.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: "flotilla.feed.Feed"},
	}))
	described, err := info.Recv()
	require.NoError(t, err)
	var source descriptorpb.FileDescriptorProto
	require.NoError(t, proto.Unmarshal(described.GetFileDescriptorResponse().FileDescriptorProto[0], &source))
	file, err := protodesc.NewFile(&source, nil)
	require.NoError(t, err)
	method := file.Services().Get(0).Methods().ByName("Watch")

	req := dynamicpb.NewMessage(method.Input())
	require.NoError(t, protojson.Unmarshal([]byte(`{"ranges": [{"contents": true}]}`), req))
	s, printed := c.open(conn, req), ""
	require.NoError(t, s.CloseSend())
	await := func(text string) {
		for !strings.Contains(printed, text) {
			response := dynamicpb.NewMessage(method.Output())
			require.NoError(t, s.RecvMsg(response))
			printed += protojson.Format(response)
		}
	}
	await(`"b2xk"`)
	require.Contains(t, printed, fmt.Sprint(c.Store(0).ClusterID()))
	c.put(false, "key", []byte("new"))
	await(`"bmV3"`)
}

func TestProtocolRefusesBadRequests(t *testing.T) {
	c := startPlain(t, 1)
	conn, all := c.dial(0), feedRange("", "")
	c.open(conn, &feedpb.WatchRequest{ClusterId: 1, Ranges: all}).awaitEnd(codes.FailedPrecondition, "another cluster")
	c.open(conn, new(feedpb.WatchRequest)).awaitEnd(codes.InvalidArgument, "has no range")
	silent := c.open(conn, nil)
	require.NoError(t, silent.CloseSend())
	silent.awaitEnd(codes.InvalidArgument, "has no request")

	truncated := new(feedpb.Range)
	truncated.ProtoReflect().SetUnknown([]byte{0xff})
	for _, bad := range []struct {
		ranges []*feedpb.Range
		text   string
	}{
		{feedRange("b", "a"), "does not end after"},
		{slices.Repeat(all, 2), "overlap"},
		{[]*feedpb.Range{{Start: []byte("a"), After: math.MaxUint64}}, "in the future"},
		{[]*feedpb.Range{truncated}, "not a WatchRequest"},
		{slices.Repeat(all, 16<<10+1), "several requests"},
		{feedRange(strings.Repeat("k", 1<<20), ""), "several requests"},
	} {
		req := &feedpb.WatchRequest{Ranges: bad.ranges}
		c.open(conn, req).awaitEnd(codes.InvalidArgument, bad.text)
		later := c.open(conn, &feedpb.WatchRequest{Ranges: feedRange("0", "1")}, grpc.UseCompressor("gzip"))
		_ = later.SendMsg(req)
		later.awaitEnd(codes.InvalidArgument, bad.text)
	}
	wait.Until(t, "all watches are released", func() bool { return c.metric("flotilla_feed_watches", "") == 0 })
}

func TestProtocolLeavesTheKindToTheFirstWrite(t *testing.T) {
	for raw, refusal := range map[bool]string{true: "this cluster holds raw keys", false: "this cluster is transactional"} {
		t.Run(refusal, func(t *testing.T) {
			c := startPlain(t, 3)
			open := func(raw bool) (streams []plainStream) {
				for i := range c.Stores() {
					streams = append(streams, c.open(c.dial(i), &feedpb.WatchRequest{Raw: raw, Ranges: feedRange("", "")}))
				}
				return streams
			}
			wrong, right := open(!raw), open(raw)
			for _, s := range slices.Concat(wrong, right) {
				s.awaitMark()
			}
			c.put(raw, "key", nil)
			for _, s := range slices.Concat(wrong, open(!raw)) {
				s.awaitEnd(codes.FailedPrecondition, refusal)
			}
			for _, s := range slices.Concat(right, open(raw)) {
				s.awaitKey("key")
			}
		})
	}
}

func TestProtocolInAKeyspace(t *testing.T) {
	c := startPlain(t, 1)
	outside, conn := c.kv, c.dial(0)
	_, _, err := c.keyspaces.Create(c.ctx, keyspaceadmin.CreateRequest{Name: "app", Kind: "both"})
	require.NoError(t, err)
	c.kv, err = c.Keyspace(c.ctx, "app", nil)
	require.NoError(t, err)
	defer c.kv.Close()
	const rawKeys, txnKeys = "r\x00\x00\x01", "x\x00\x00\x01"
	open := func(raw bool, prefix string) plainStream {
		return c.open(conn, &feedpb.WatchRequest{Raw: raw, ApiV2: true, Ranges: feedRange(prefix, prefix[:3]+"\x02")})
	}
	raw, txn := open(true, rawKeys), open(false, txnKeys)
	c.put(true, "key", nil)
	c.put(false, "key", nil)
	raw.awaitKey(rawKeys + "key")
	txn.awaitKey(txnKeys + "key")
	open(true, txnKeys).awaitEnd(codes.FailedPrecondition, "wrong keyspace")

	c.kv = outside
	c.put(false, "z", nil)
	require.Empty(t, c.open(conn, &feedpb.WatchRequest{Ranges: feedRange("", "")}).awaitKey("z"), "API V1 sees a keyspace")

	_, _, err = c.keyspaces.SetQuota(c.ctx, "app", keyspaceadmin.QuotaRequest{Requests: new(uint64(1))})
	require.NoError(t, err)
	wait.Until(t, "the quota refuses a watch", func() bool {
		open(true, rawKeys)
		return c.metric("flotilla_feed_ended_total", "ResourceExhausted") > 0
	})

	_, _, err = c.keyspaces.Disable(c.ctx, "app")
	require.NoError(t, err)
	for _, s := range []plainStream{raw, txn, open(false, txnKeys)} {
		s.awaitEnd(codes.FailedPrecondition, "flotilla keyspace enable")
	}
	c.open(conn, &feedpb.WatchRequest{AllKeyspaces: true, Ranges: feedRange("", "")}).awaitKey(txnKeys + "key")
}

// fill writes values that do not fit a stream's window, and returns the request for them.
func (c *plainCluster) fill() *feedpb.WatchRequest {
	value := make([]byte, 512<<10)
	_, _ = rand.Read(value)
	for i := range 3 {
		c.put(false, fmt.Sprint("large/", i), value)
	}
	return &feedpb.WatchRequest{Ranges: feedRange("large/", "large0")}
}

func (c *plainCluster) unreadBytes() float64 {
	return c.metric("tikv_server_mem_trace_sum", "feed-responses")
}

func TestProtocolDropsClientsThatDoNotRead(t *testing.T) {
	c := startPlain(t, 1)
	large, reading, stuck := c.fill(), c.dial(0), c.dial(0)
	live := c.open(reading, &feedpb.WatchRequest{Ranges: feedRange("small", "")})
	live.awaitMark()
	unread := make([]plainStream, 100)
	for i := range unread { // before any request, or a late stream could open a new connection
		unread[i] = c.open(stuck, nil, grpc.UseCompressor("gzip"))
	}
	for _, s := range unread {
		_ = s.SendMsg(large) // the connection may be closed already
	}
	for i := 0; c.metric("flotilla_feed_disconnected_total", "") == 0; i++ {
		require.LessOrEqual(t, c.unreadBytes(), 2*c.metric("flotilla_server_memory_share_bytes", "feed-responses")) // pages in progress may exceed it
		c.put(false, fmt.Sprint("small", i), nil)
		live.awaitKey(fmt.Sprint("small", i))
	}
	wait.Until(t, "their memory is free", func() bool { return c.metric("flotilla_feed_watches", "") == 1 && c.unreadBytes() == 0 })
	unread[0].awaitEnd(codes.Unavailable, "")
	c.open(reading, large).awaitKey("large/2")
}

func TestProtocolManyStreamsUntilTheStoreStops(t *testing.T) {
	c := startPlain(t, 1)
	conn := c.dial(0)
	c.open(conn, c.fill())
	wait.Until(t, "a stream is stuck", func() bool { return c.unreadBytes() > 512<<10 })
	var streams []plainStream
	for range 300 {
		streams = append(streams, c.open(conn, &feedpb.WatchRequest{Ranges: feedRange("small", "")}))
	}
	c.put(false, "small", nil)
	for _, s := range streams {
		s.awaitKey("small")
	}
	require.NoError(t, c.Store(0).Close(c.ctx))
	for _, s := range streams {
		s.awaitEnd(codes.Unavailable, "the store is stopping")
	}
}
