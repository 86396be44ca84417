package server_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
)

// served are the methods of tikvpb.Tikv that COMPATIBILITY.md promises.
func served(t *testing.T) map[string]bool {
	t.Helper()
	data, err := os.ReadFile("../../proto/COMPATIBILITY.md")
	require.NoError(t, err)
	_, table, _ := strings.Cut(string(data), "## tikvpb.Tikv\n")
	table, _, _ = strings.Cut(table, "## ")
	methods := make(map[string]bool)
	for _, m := range regexp.MustCompile(`(?m)^\| (\w+) \| (?:served|partly) \|`).FindAllStringSubmatch(table, -1) {
		methods[m[1]] = true
	}
	require.Greater(t, len(methods), 10)
	return methods
}

// What is promised is there; what is not says so at once, and the connection
// stays usable.
func TestMethodsAreAsPromised(t *testing.T) {
	r := start(t, func(o *server.Options) {
		o.Raft, o.Snapshots = handler(func(*raft_serverpb.RaftMessage) {}), noSnapshots{}
	})
	promised := served(t)
	service := reflect.TypeFor[tikvpb.TikvServer]()
	client := reflect.ValueOf(r.TikvClient)
	for i := range service.NumMethod() {
		m := service.Method(i)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		args := []reflect.Value{reflect.ValueOf(ctx)}
		call := client.MethodByName(m.Name)
		if call.Type().NumIn() > 2 { // a request and options
			args = append(args, reflect.New(call.Type().In(1).Elem()))
		}
		out := call.Call(args)
		err, _ := out[1].Interface().(error)
		if stream, ok := out[0].Interface().(grpc.ClientStream); ok && err == nil {
			require.NoError(t, stream.CloseSend())
			err = stream.RecvMsg(new(raft_serverpb.Done))
		}
		require.Equal(t, !promised[m.Name], status.Code(err) == codes.Unimplemented, "%s: %v", m.Name, err)
		cancel()
	}
	err := r.conn.Invoke(t.Context(), "/tikvpb.Tikv/NoSuchMethod", &kvrpcpb.GetRequest{}, &kvrpcpb.GetResponse{})
	require.Equal(t, codes.Unimplemented, status.Code(err))
	require.Equal(t, "SERVING", healthOf(t, r))
}

// Each kind of wrong context has its region error, for every raw command.
func TestWrongContexts(t *testing.T) {
	r := start(t, nil)
	requests := func(c *kvrpcpb.Context) []any {
		k := []byte("k")
		return []any{
			&kvrpcpb.RawGetRequest{Context: c, Key: k}, &kvrpcpb.RawBatchGetRequest{Context: c, Keys: keys("k")},
			&kvrpcpb.RawPutRequest{Context: c, Key: k}, &kvrpcpb.RawBatchPutRequest{Context: c, Pairs: pairs("k", "v")},
			&kvrpcpb.RawBatchPutRequest{Context: c}, &kvrpcpb.RawDeleteRequest{Context: c, Key: k},
			&kvrpcpb.RawBatchDeleteRequest{Context: c, Keys: keys("k"), ForCas: true}, &kvrpcpb.RawScanRequest{Context: c, Limit: 1},
			&kvrpcpb.RawBatchScanRequest{Context: c, EachLimit: 1, Ranges: []*kvrpcpb.KeyRange{{}}}, &kvrpcpb.RawDeleteRangeRequest{Context: c},
			&kvrpcpb.RawGetKeyTTLRequest{Context: c, Key: k}, &kvrpcpb.RawCASRequest{Context: c, Key: k, PreviousNotExist: true},
			&kvrpcpb.RawChecksumRequest{Context: c, Ranges: []*kvrpcpb.KeyRange{{}}},
		}
	}
	l := r.open(t)
	doors := map[string]caller{"unary": unaryDoor(r), "stream": streamDoor(l)}
	for name, c := range map[string]struct {
		change func(*kvrpcpb.Context)
		right  func(*errorpb.Error) bool
	}{
		"region 0":       {func(c *kvrpcpb.Context) { c.RegionId = 0 }, func(e *errorpb.Error) bool { return e.RegionNotFound != nil }},
		"unknown region": {func(c *kvrpcpb.Context) { c.RegionId = 99 }, func(e *errorpb.Error) bool { return e.RegionNotFound.GetRegionId() == 99 }},
		"other store": {func(c *kvrpcpb.Context) { c.Peer.StoreId = 5 }, func(e *errorpb.Error) bool {
			return e.StoreNotMatch.GetRequestStoreId() == 5 && e.StoreNotMatch.GetActualStoreId() == storeID
		}},
		"other peer": {func(c *kvrpcpb.Context) { c.Peer.Id = 5 }, func(e *errorpb.Error) bool {
			return e.MismatchPeerId.GetRequestPeerId() == 5 && e.MismatchPeerId.GetStorePeerId() == peerID
		}},
		"no epoch": {func(c *kvrpcpb.Context) { c.RegionEpoch = nil }, func(e *errorpb.Error) bool {
			return len(e.EpochNotMatch.GetCurrentRegions()) == 1 && e.EpochNotMatch.CurrentRegions[0].Id == regionID
		}},
		"newer epoch": {func(c *kvrpcpb.Context) { c.RegionEpoch.Version = 2 }, func(e *errorpb.Error) bool { return e.EpochNotMatch != nil }},
		"nothing":     {func(c *kvrpcpb.Context) { *c = kvrpcpb.Context{} }, func(e *errorpb.Error) bool { return e.RegionNotFound != nil }},
	} {
		context := kctx()
		c.change(context)
		for _, request := range requests(context) {
			for door, call := range doors {
				if door == "stream" && !streams(request) {
					continue
				}
				response := emptyResponse(request)
				call(t, request, response)
				got := regionErrorOf(response)
				require.NotNil(t, got, "%s %T %s", name, request, door)
				require.True(t, c.right(got), "%s %T %s: %v", name, request, door, got)
				require.NotEmpty(t, got.Message)
				require.Empty(t, textOf(response))
			}
		}
	}
	foreign := kctx()
	foreign.ClusterId = cluster + 1
	_, err := r.RawGet(t.Context(), &kvrpcpb.RawGetRequest{Context: foreign, Key: []byte("k")})
	require.Equal(t, codes.InvalidArgument, status.Code(err))
	require.NotContains(t, err.Error(), "mismatch cluster id", "clients end their process at these words")
}

func streams(request any) bool {
	for _, w := range (*tikvpb.BatchCommandsRequest_Request)(nil).XXX_OneofWrappers() {
		if reflect.TypeOf(w).Elem().Field(0).Type == reflect.TypeOf(request) {
			return true
		}
	}
	return false
}

// Every answer of the floors below has its form on the wire.
func TestRegionErrors(t *testing.T) {
	leader := &metapb.Peer{Id: 3, StoreId: 4}
	var next error
	f := &faulty{}
	r := start(t, func(o *server.Options) { f.wrap(o); f.write = func(context.Context) error { return next } })
	put := func() *kvrpcpb.RawPutResponse {
		resp, err := r.RawPut(t.Context(), &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("k")})
		require.NoError(t, err)
		return resp
	}
	for _, c := range []struct {
		err   error
		right func(*errorpb.Error) bool
	}{
		{&region.NotLeader{Region: 7, Leader: leader}, func(e *errorpb.Error) bool {
			return e.NotLeader.GetRegionId() == 7 && e.NotLeader.GetLeader().GetStoreId() == 4
		}},
		{&region.NotLeader{Region: 7}, func(e *errorpb.Error) bool { return e.NotLeader != nil && e.NotLeader.Leader == nil }},
		{&region.NotFound{Region: 9}, func(e *errorpb.Error) bool { return e.RegionNotFound.GetRegionId() == 9 }},
		{&region.Busy{Reason: "full", RetryAfter: 20 * time.Millisecond}, func(e *errorpb.Error) bool {
			return e.ServerIsBusy.GetReason() == "full" && e.ServerIsBusy.GetBackoffMs() == 20
		}},
		{&region.DiskFull{Store: 5}, func(e *errorpb.Error) bool {
			return len(e.DiskFull.GetStoreId()) == 1 && e.DiskFull.StoreId[0] == 5 && e.DiskFull.Reason != ""
		}},
		{&region.DataNotReady{Region: 7, Peer: 8}, func(e *errorpb.Error) bool {
			return e.DataIsNotReady.GetRegionId() == 7 && e.DataIsNotReady.GetPeerId() == 8 && e.DataIsNotReady.GetSafeTs() == 0
		}},
		{&region.StaleCommand{Region: 7, Term: 2}, func(e *errorpb.Error) bool { return e.StaleCommand != nil }},
		{&region.Recovering{Region: 7}, func(e *errorpb.Error) bool { return e.RecoveryInProgress.GetRegionId() == 7 }},
		{&region.Merging{Region: 7}, func(e *errorpb.Error) bool { return e.ProposalInMergingMode.GetRegionId() == 7 }},
		{&region.EntryTooLarge{Region: 7, Size: 9, Max: 8}, func(e *errorpb.Error) bool {
			return e.RaftEntryTooLarge.GetRegionId() == 7 && e.RaftEntryTooLarge.GetEntrySize() == 9
		}},
		{&region.Undetermined{Region: 7, Why: "leader lost"}, func(e *errorpb.Error) bool {
			return bytes.Equal(e.XXX_unrecognized, append([]byte{0xb2, 0x01, 13, 0x0a, 11}, "leader lost"...))
		}},
		{errors.Wrap(&region.Stopping{Store: 1}, "wrapped"), func(e *errorpb.Error) bool {
			return e.Size() == (&errorpb.Error{Message: e.Message}).Size() // the message alone
		}},
	} {
		next = c.err
		resp := put()
		require.NotNil(t, resp.RegionError, "%T", c.err)
		require.True(t, c.right(resp.RegionError), "%T: %v", c.err, resp.RegionError)
		require.Equal(t, c.err.Error(), resp.RegionError.Message)
	}
	next = errors.New("disk on fire")
	require.Equal(t, "disk on fire", put().Error)

	// A swap must not be repeated by a library when its outcome is open.
	next = &region.Undetermined{Region: 7, Why: "leader lost"}
	cas, err := r.RawCompareAndSwap(t.Context(), &kvrpcpb.RawCASRequest{Context: kctx(), Key: []byte("k"), PreviousNotExist: true})
	require.NoError(t, err)
	require.Nil(t, cas.RegionError)
	require.Contains(t, cas.Error, "undetermined")
}

func TestLargeMessages(t *testing.T) {
	r := start(t, nil)
	value := bytes.Repeat([]byte{7}, 6<<20)
	for i := range 10 {
		resp, err := r.RawPut(t.Context(), &kvrpcpb.RawPutRequest{Context: kctx(), Key: fmt.Appendf(nil, "%d", i), Value: value})
		require.NoError(t, err)
		require.Empty(t, resp.Error)
		require.Nil(t, resp.RegionError)
	}
	scan, err := r.RawScan(t.Context(), &kvrpcpb.RawScanRequest{Context: kctx(), Limit: 7})
	require.NoError(t, err)
	require.Len(t, scan.Kvs, 7)
	scan, err = r.RawScan(t.Context(), &kvrpcpb.RawScanRequest{Context: kctx(), Limit: 10})
	require.NoError(t, err)
	require.Empty(t, scan.Kvs)
	require.Contains(t, scan.RegionError.Message, "ask for fewer rows")

	put, err := r.RawPut(t.Context(), &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("k"), Value: make([]byte, 65<<20)})
	require.NoError(t, err)
	require.Contains(t, put.Error, "value of 68157440 bytes is longer")
	resp, err := r.RawGet(t.Context(), &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte("1")}, grpc.UseCompressor(gzip.Name))
	require.NoError(t, err)
	require.Equal(t, value, resp.Value)
}

// A caller who leaves gets his own status, and the work for him ends.
func TestCancelledCalls(t *testing.T) {
	begun, ended := make(chan struct{}, 32), make(chan struct{}, 32) // late calls of earlier tries must not block
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.snapshot = func(ctx context.Context) error {
			begun <- struct{}{}
			<-ctx.Done()
			ended <- struct{}{}
			return ctx.Err()
		}
	})
	for limit := 20 * time.Millisecond; len(begun) == 0; limit *= 2 { // a call may end before it reaches the backend
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		_, err := r.RawGet(ctx, &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte("k")})
		cancel()
		require.Equal(t, codes.DeadlineExceeded, status.Code(err))
	}
	<-begun
	<-ended
	streamCtx, leave := context.WithCancel(t.Context())
	stream, err := r.BatchCommands(streamCtx)
	require.NoError(t, err)
	require.NoError(t, stream.Send(&tikvpb.BatchCommandsRequest{Requests: []*tikvpb.BatchCommandsRequest_Request{getCmd("k")}, RequestIds: []uint64{1}}))
	<-begun
	leave()
	<-ended
}

// grpcurl and its like can find out what a store speaks, with all files it
// needs for that.
func TestReflectionIsComplete(t *testing.T) {
	r := start(t, nil)
	stream, err := reflectionpb.NewServerReflectionClient(r.conn).ServerReflectionInfo(t.Context())
	require.NoError(t, err)
	ask := func(req *reflectionpb.ServerReflectionRequest) *reflectionpb.ServerReflectionResponse {
		require.NoError(t, stream.Send(req))
		resp, err := stream.Recv()
		require.NoError(t, err)
		require.Nil(t, resp.GetErrorResponse(), "%v", req)
		return resp
	}
	var names []string
	for _, s := range ask(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_ListServices{}}).GetListServicesResponse().Service {
		names = append(names, s.Name)
	}
	require.Contains(t, names, "tikvpb.Tikv")
	require.Contains(t, names, "grpc.health.v1.Health")

	files := &descriptorpb.FileDescriptorSet{}
	have, wanted := map[string]bool{}, []string{}
	add := func(resp *reflectionpb.ServerReflectionResponse) {
		for _, data := range resp.GetFileDescriptorResponse().FileDescriptorProto {
			f := new(descriptorpb.FileDescriptorProto)
			require.NoError(t, proto.Unmarshal(data, f))
			if !have[f.GetName()] {
				have[f.GetName()] = true
				files.File = append(files.File, f)
				wanted = append(wanted, f.Dependency...)
			}
		}
	}
	add(ask(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: "tikvpb.Tikv"}}))
	for len(wanted) > 0 {
		name := wanted[0]
		wanted = wanted[1:]
		if !have[name] {
			add(ask(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_FileByFilename{FileByFilename: name}}))
			require.True(t, have[name], name)
		}
	}
	registry, err := protodesc.NewFiles(files)
	require.NoError(t, err)
	_, err = registry.FindDescriptorByName("tikvpb.Tikv")
	require.NoError(t, err)
}

func TestRaftStreamsAreChecked(t *testing.T) {
	got := make(chan uint64, 1)
	r := start(t, func(o *server.Options) { o.Raft = handler(func(m *raft_serverpb.RaftMessage) { got <- m.RegionId }) })
	open := func(to string) tikvpb.Tikv_BatchRaftClient {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "flotilla-cluster-id", fmt.Sprint(cluster),
			"flotilla-store-id", "2", "flotilla-to-store-id", to, "flotilla-incarnation", "1")
		stream, err := r.BatchRaft(ctx)
		require.NoError(t, err)
		return stream
	}
	require.Equal(t, codes.FailedPrecondition, status.Code(open("9").RecvMsg(new(raft_serverpb.Done))))
	forged := open("1")
	require.NoError(t, forged.Send(&tikvpb.BatchRaftMessage{Msgs: []*raft_serverpb.RaftMessage{
		{RegionId: 41, FromPeer: &metapb.Peer{StoreId: 3}, ToPeer: &metapb.Peer{StoreId: storeID}},
	}}))
	require.Equal(t, codes.PermissionDenied, status.Code(forged.RecvMsg(new(raft_serverpb.Done))), "store 2 speaks for store 3")
	stream := open("1")
	require.NoError(t, stream.Send(raftMessage(42)))
	select {
	case region := <-got:
		require.EqualValues(t, 42, region)
	case <-time.After(10 * time.Second):
		t.Fatal("the message did not arrive")
	}
	_, err := stream.CloseAndRecv()
	require.NoError(t, err)
}

type handler func(*raft_serverpb.RaftMessage)

func (h handler) HandleRaftMessage(m *raft_serverpb.RaftMessage) error { h(m); return nil }

// noSnapshots refuses all of them.
type noSnapshots struct{}

func (noSnapshots) ReceiveSnapshot(context.Context, *raft_serverpb.RaftMessage, snap.ReceiveStream) error {
	return errors.New("not now")
}

// Clients ping every ten seconds and some faster; that must not end their
// connection. The frames are written by hand, as no client library can be told
// to ping that often.
func TestPingsAreWelcome(t *testing.T) {
	r := start(t, nil)
	conn, err := net.Dial("tcp", r.addr)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	_, err = conn.Write([]byte(http2.ClientPreface))
	require.NoError(t, err)
	framer := http2.NewFramer(conn, conn)
	require.NoError(t, framer.WriteSettings())
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	acks := 0
	for i := range byte(2) { // two pings without a stream, which the default policy punishes
		require.NoError(t, framer.WritePing(false, [8]byte{i}))
		for acked := false; !acked; {
			f, err := framer.ReadFrame()
			require.NoError(t, err)
			require.NotEqual(t, http2.FrameGoAway, f.Header().Type)
			if p, ok := f.(*http2.PingFrame); ok && p.IsAck() {
				acks, acked = acks+1, true
			}
		}
	}
	require.Equal(t, 2, acks)
}

func TestRegionsAreSplitByRequest(t *testing.T) {
	type asked struct {
		keys [][]byte
		raw  bool
	}
	var got asked
	parts := []*metapb.Region{{Id: 7, EndKey: []byte("m")}, {Id: 1, StartKey: []byte("m")}}
	var refused error
	r := start(t, func(o *server.Options) {
		o.Split = func(_ context.Context, _ region.Ref, keys [][]byte, rawKeys bool) ([]*metapb.Region, error) {
			got = asked{keys, rawKeys}
			return parts, refused
		}
	})
	split := func(req *kvrpcpb.SplitRegionRequest) *kvrpcpb.SplitRegionResponse {
		req.Context = kctx()
		resp, err := r.SplitRegion(t.Context(), req)
		require.NoError(t, err)
		return resp
	}
	resp := split(&kvrpcpb.SplitRegionRequest{SplitKeys: [][]byte{[]byte("m")}, IsRawKv: true})
	require.Nil(t, resp.RegionError)
	require.Equal(t, asked{[][]byte{[]byte("m")}, true}, got)
	require.EqualValues(t, 7, resp.Regions[0].Id)
	require.EqualValues(t, 7, resp.Left.Id)  //nolint:staticcheck // for old clients
	require.EqualValues(t, 1, resp.Right.Id) //nolint:staticcheck // for old clients

	split(&kvrpcpb.SplitRegionRequest{SplitKey: []byte("k")}) //nolint:staticcheck // of old clients
	require.Equal(t, asked{[][]byte{[]byte("k")}, false}, got)

	require.ErrorContains(t, errors.New(split(&kvrpcpb.SplitRegionRequest{}).RegionError.GetMessage()), "needs a key")
	require.Contains(t, split(&kvrpcpb.SplitRegionRequest{SplitKeys: keys("k", "")}).RegionError.GetMessage(), "empty")
	refused = &region.KeyNotInRegion{Key: []byte("z"), Region: parts[0]}
	require.NotNil(t, split(&kvrpcpb.SplitRegionRequest{SplitKeys: [][]byte{[]byte("z")}}).RegionError.KeyNotInRegion)

	r = start(t, func(o *server.Options) { o.Split = nil })
	_, err := r.SplitRegion(t.Context(), &kvrpcpb.SplitRegionRequest{})
	require.Equal(t, codes.Unimplemented, status.Code(err))
}
