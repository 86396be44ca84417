package server_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/server"
)

var seed = flag.Uint64("seed", 0, "seed of the random tests; 0 draws one")

func newRand(t *testing.T) *rand.Rand {
	s := *seed
	if s == 0 {
		s = rand.Uint64()
	}
	t.Logf("seed %d", s)
	return rand.New(rand.NewPCG(s, 1))
}

// Ten thousand commands of all kinds over one stream, one of which takes long:
// each is answered once by its own kind, and none waits for the slow one.
func TestManyMixedCommands(t *testing.T) {
	const n = 10_000
	rng := newRand(t)
	l := start(t, nil).open(t)
	slowID := l.send(emptyCmd(4711, 20*time.Second)) // longer than the test may take

	kinds := make(map[uint64]string, n)
	for sent := 0; sent < n; {
		var frame []*tikvpb.BatchCommandsRequest_Request
		for range min(1+rng.IntN(200), n-sent) {
			frame = append(frame, randomCommand(rng))
		}
		first := l.send(frame...)
		for i, c := range frame {
			kinds[first+uint64(i)] = kindOf(c.Cmd)
		}
		sent += len(frame)
	}
	got := l.collect(n)
	require.Nil(t, got[slowID])
	for id, kind := range kinds {
		if got[id] == nil || kindOf(got[id].Cmd) != kind {
			t.Fatalf("command %d is a %s and was answered %v", id, kind, got[id])
		}
		if kind != "Prewrite" && kind != "Empty" {
			if answered := reflect.ValueOf(got[id].Cmd).Elem().Field(0).Elem(); hasError(answered) {
				t.Fatalf("command %d, a %s, was answered %v", id, kind, got[id])
			}
		}
	}
}

func randomCommand(rng *rand.Rand) *tikvpb.BatchCommandsRequest_Request {
	key := fmt.Sprintf("key %03d", rng.IntN(300))
	switch rng.IntN(11) {
	case 0, 1:
		return getCmd(key)
	case 2, 3:
		return putCmd(key, fmt.Sprintf("%d", rng.Int()))
	case 4:
		return deleteCmd(key)
	case 5:
		return emptyCmd(rng.Uint64(), 0)
	case 6:
		return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawScan{
			RawScan: &kvrpcpb.RawScanRequest{Context: kctx(), StartKey: []byte(key), Limit: 20},
		}}
	case 7:
		return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawBatchPut{
			RawBatchPut: &kvrpcpb.RawBatchPutRequest{Context: kctx(), Pairs: pairs(key, "x", "other", "y")},
		}}
	case 8:
		return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Get{Get: get(rng.Uint64(), key)}}
	case 9:
		return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Scan{
			Scan: &kvrpcpb.ScanRequest{Context: kctx(), Version: rng.Uint64(), Limit: 20},
		}}
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Prewrite{Prewrite: &kvrpcpb.PrewriteRequest{}}}
}

// kindOf is the name of a command without the type it is wrapped in.
func kindOf(cmd any) string {
	return reflect.TypeOf(cmd).Elem().Field(0).Name
}

// A get waits for its region; nothing else does.
func TestSlowCommandHoldsUpNobody(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) { f.wrap(o); f.snapshot = until(slow) })
	l := r.open(t)
	held := l.send(getCmd("k"), getCmd("l"))
	for i := range 100 {
		l.call(putCmd(fmt.Sprint(i), "v"))
		l.call(emptyCmd(1, 0))
	}
	close(slow)
	got := l.collect(2)
	require.Contains(t, got, held)
	require.Contains(t, got, held+1)
}

// Whatever kind a command is of, it gets an answer of that kind: served, not
// offered, or refused by a store that is stopping.
func TestEveryKindIsAnswered(t *testing.T) {
	r := start(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream, err := r.BatchCommands(ctx)
	require.NoError(t, err)
	l := &lane{Tikv_BatchCommandsClient: stream, t: t, next: 1}
	check := func(refused bool) {
		for _, w := range (*tikvpb.BatchCommandsRequest_Request)(nil).XXX_OneofWrappers() {
			cmd := reflect.New(reflect.TypeOf(w).Elem())
			cmd.Elem().Field(0).Set(reflect.New(cmd.Elem().Field(0).Type().Elem()))
			request := new(tikvpb.BatchCommandsRequest_Request)
			reflect.ValueOf(request).Elem().FieldByName("Cmd").Set(cmd)
			answered := l.call(request)
			kind := kindOf(request.Cmd)
			require.Equal(t, kind, kindOf(answered.Cmd))

			inner := reflect.ValueOf(answered.Cmd).Elem().Field(0)
			require.False(t, inner.IsNil(), kind)
			switch kind {
			case "Empty", "BroadcastTxnStatus":
				continue
			case "GetHealthFeedback":
				if !refused {
					require.NotZero(t, answered.GetGetHealthFeedback().HealthFeedback.FeedbackSeqNo)
					continue
				}
			}
			require.True(t, hasError(inner.Elem()), "%s has no error", kind)
		}
	}
	check(false)
	l.send(emptyCmd(1, time.Hour)) // keeps the stream open
	l.call(emptyCmd(2, 0))         // and is in service now
	drained := make(chan error, 1)
	go func() { drained <- r.server.Drain(t.Context()) }()
	wait.Until(t, "the server reports that it stops", func() bool { return healthOf(t, r) == "NOT_SERVING" })
	check(true)
	cancel()
	require.NoError(t, <-drained)
}

// hasError says whether a response carries an error in any of its forms.
func hasError(response reflect.Value) bool {
	for _, name := range []string{"RegionError", "Error", "Errors", "OtherError"} {
		if f := response.FieldByName(name); f.IsValid() && !f.IsZero() {
			return true
		}
	}
	return false
}

func TestBrokenFramesEndTheStream(t *testing.T) {
	r := start(t, nil)
	for name, c := range map[string]struct {
		frame *tikvpb.BatchCommandsRequest
		code  codes.Code
	}{
		"more requests": {&tikvpb.BatchCommandsRequest{Requests: []*tikvpb.BatchCommandsRequest_Request{getCmd("k")}}, codes.InvalidArgument},
		"more ids":      {&tikvpb.BatchCommandsRequest{RequestIds: []uint64{1}}, codes.InvalidArgument},
		"an id twice": {&tikvpb.BatchCommandsRequest{
			Requests: []*tikvpb.BatchCommandsRequest_Request{getCmd("k"), getCmd("k"), getCmd("k")}, RequestIds: []uint64{5, 4, 5},
		}, codes.InvalidArgument},
	} {
		l := r.open(t)
		require.NoError(t, l.Send(c.frame))
		_, err := l.Recv()
		require.Equal(t, c.code, status.Code(err), "%s: %v", name, err)
	}
	l := r.open(t) // the connection is as good as before, and ids need not grow
	require.NoError(t, l.Send(&tikvpb.BatchCommandsRequest{
		Requests: []*tikvpb.BatchCommandsRequest_Request{getCmd("k"), emptyCmd(1, 0)}, RequestIds: []uint64{9, 3},
	}))
	got := l.collect(2)
	require.Contains(t, got, uint64(9))
	require.Contains(t, got, uint64(3))
	require.NoError(t, l.Send(&tikvpb.BatchCommandsRequest{})) // an empty frame is no harm
	l.call(getCmd("k"))
}

// A command that is empty, or of a kind that is not known yet, has no form of answer: it
// gets an empty one, and those beside it and in service are served.
func TestUnknownCommandsConcernNobodyElse(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) { f.wrap(o); f.write = until(slow) })
	l := r.open(t)
	held := l.send(putCmd("k", "v"))
	unknown := protowire.AppendBytes(protowire.AppendTag(nil, 4000, protowire.BytesType), []byte("later"))
	first := l.send(getCmd("k"), &tikvpb.BatchCommandsRequest_Request{}, getCmd("k"), &tikvpb.BatchCommandsRequest_Request{XXX_unrecognized: unknown})
	got := l.collect(4)
	for i, kind := range []string{"RawGet", "", "RawGet", ""} {
		answered := got[first+uint64(i)]
		require.NotNil(t, answered, i)
		if kind == "" {
			require.Nil(t, answered.Cmd)
		} else {
			require.Equal(t, kind, kindOf(answered.Cmd))
		}
	}
	close(slow)
	require.Nil(t, l.collect(1)[held].GetRawPut().RegionError)
}

func TestStreamEndsWhenAllIsAnswered(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) { f.wrap(o); f.write = until(slow) })
	l := r.open(t)
	l.send(putCmd("k", "v"), getCmd("k"))
	require.NoError(t, l.CloseSend())
	l.collect(1)
	close(slow)
	l.collect(1)
	_, err := l.Recv()
	require.ErrorIs(t, err, io.EOF)
}

// Commands above the limit are refused at once, and the others are served.
func TestOverloadIsBusy(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.write = until(slow)
		o.Limits = server.Limits{StreamCommands: 10}
	})
	l := r.open(t)
	for i := range 10 {
		l.send(putCmd(fmt.Sprint(i), "v"))
	}
	for range 5 {
		answered := l.call(putCmd("k", "v"))
		require.NotNil(t, answered.GetRawPut().RegionError.GetServerIsBusy())
	}
	answered := l.call(&tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Commit{Commit: &kvrpcpb.CommitRequest{}}})
	require.NotNil(t, answered.GetCommit().RegionError.GetServerIsBusy())
	close(slow)
	for _, a := range l.collect(10) {
		require.Nil(t, a.GetRawPut().RegionError)
	}
}

func TestBytesInServiceAreBounded(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.write = until(slow)
		o.Limits = server.Limits{RequestBytes: 1 << 20, Patience: time.Millisecond}
	})
	l := r.open(t)
	l.send(putCmd("a", string(make([]byte, 2<<20)))) // one alone may pass the limit
	large := string(make([]byte, 900<<10))
	require.NotNil(t, l.call(putCmd("b", large)).GetRawPut().RegionError.GetServerIsBusy())
	resp, err := r.RawPut(t.Context(), &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("c"), Value: []byte(large)})
	require.NoError(t, err)
	require.NotNil(t, resp.RegionError.GetServerIsBusy())
	require.True(t, l.call(getCmd("d")).GetRawGet().NotFound, "small requests have room of their own")
	close(slow)
	require.Nil(t, l.collect(1)[1].GetRawPut().RegionError)
	require.Nil(t, l.call(putCmd("b", large)).GetRawPut().RegionError, "what was refused holds no room")
	l.send(emptyCmd(1, time.Hour)) // a little in service, so that the limit counts
	require.Nil(t, l.call(putCmd("b", large)).GetRawPut().RegionError)
}

// A client that sends and does not read is not read from, and gets all its
// answers when it does.
func TestClientThatDoesNotRead(t *testing.T) {
	r := start(t, func(o *server.Options) {
		o.Limits = server.Limits{StreamCommands: 50, StreamAnswerBytes: 1 << 20, FrameBytes: 64 << 10}
	})
	l := r.open(t)
	l.call(putCmd("k", string(make([]byte, 200<<10))))
	const n = 500 // a hundred megabytes of answers
	sent := make(chan error, 1)
	go func() {
		for i := range uint64(n) {
			if err := l.Send(&tikvpb.BatchCommandsRequest{Requests: []*tikvpb.BatchCommandsRequest_Request{getCmd("k")}, RequestIds: []uint64{100 + i}}); err != nil {
				sent <- err
				return
			}
		}
		sent <- nil
	}()
	served := 0
	for _, a := range l.collect(n) {
		if a.GetRawGet().RegionError == nil {
			require.Len(t, a.GetRawGet().Value, 200<<10)
			served++
		}
	}
	require.NoError(t, <-sent)
	require.GreaterOrEqual(t, served, 50)
	for l.call(getCmd("k")).GetRawGet().RegionError != nil { // it is served again soon
		runtime.Gosched()
	}
}

// Large answers share room, those that a client does not read included: beyond it a
// store is busy, and does not fill its memory.
func TestLargeAnswersShareRoom(t *testing.T) {
	r := start(t, func(o *server.Options) {
		o.Limits = server.Limits{AnswerBytes: 8 << 20, StreamAnswerBytes: 1 << 20}
	})
	l := r.open(t)
	for _, key := range []string{"a", "b", "c", "d"} {
		l.call(putCmd(key, string(make([]byte, 700<<10))))
	}
	scan := &kvrpcpb.RawScanRequest{Context: kctx(), Limit: 4}
	busy := func() bool {
		resp, err := r.RawScan(t.Context(), scan)
		require.NoError(t, err)
		if resp.RegionError == nil {
			require.Len(t, resp.Kvs, 4)
			return false
		}
		require.Contains(t, resp.RegionError.GetServerIsBusy().GetReason(), "too many bytes of answers")
		return true
	}
	unread := 0
	for ; !busy(); unread++ {
		require.Less(t, unread, 1000)
		l.send(wrap(t, scan))
	}
	require.NotZero(t, unread)
	small, err := r.RawScan(t.Context(), &kvrpcpb.RawScanRequest{Context: kctx(), Limit: 1})
	require.NoError(t, err)
	require.Len(t, small.Kvs, 1, "small answers are always made")

	served := 0
	for _, a := range l.collect(unread) {
		if a.GetRawScan().RegionError == nil {
			require.Len(t, a.GetRawScan().Kvs, 4)
			served++
		}
	}
	require.NotZero(t, served)
	wait.Until(t, "the responses that were read free their memory", func() bool { return !busy() })
}

// Writes that share a group are answered each for itself.
func TestGroupedWritesFailApart(t *testing.T) {
	r := start(t, nil)
	bounded := *local.WholeRange(regionID, peerID, storeID)
	bounded.EndKey = []byte("m")
	r.local.Change(&bounded, 1)
	l := r.open(t)
	wrongCluster := putCmd("b", "v")
	wrongCluster.GetRawPut().Context.ClusterId = 5
	oldEpoch := putCmd("c", "v")
	oldEpoch.GetRawPut().Context.RegionEpoch.Version = 9
	first := l.send(putCmd("a", "1"), putCmd("z", "outside"), deleteCmd("b"), putCmd("", "empty"), wrongCluster, oldEpoch, putCmd("d", "4"))
	got := l.collect(7)
	require.Nil(t, got[first].GetRawPut().RegionError)
	require.NotNil(t, got[first+1].GetRawPut().RegionError.GetKeyNotInRegion())
	require.Nil(t, got[first+2].GetRawDelete().RegionError)
	require.Contains(t, got[first+3].GetRawPut().Error, "key is empty")
	require.Contains(t, got[first+4].GetRawPut().RegionError.GetMessage()+got[first+4].GetRawPut().Error, "cluster 5")
	require.NotNil(t, got[first+5].GetRawPut().RegionError.GetEpochNotMatch())
	require.Nil(t, got[first+6].GetRawPut().RegionError)
	require.Equal(t, "1", string(l.call(getCmd("a")).GetRawGet().Value))
	require.Equal(t, "4", string(l.call(getCmd("d")).GetRawGet().Value))
}

func TestCommandDeadline(t *testing.T) {
	never := make(chan struct{})
	defer close(never) // a submitted write outlives its deadline
	f := &faulty{}
	r := start(t, func(o *server.Options) { f.wrap(o); f.snapshot = until(never); f.write = until(never) })
	l := r.open(t)
	get, put := getCmd("k"), putCmd("k", "v")
	get.GetRawGet().Context.MaxExecutionDurationMs = 20
	put.GetRawPut().Context.MaxExecutionDurationMs = 20
	busy := l.call(get).GetRawGet().RegionError
	require.Contains(t, busy.GetServerIsBusy().GetReason(), "deadline is exceeded")
	open := l.call(put).GetRawPut().RegionError
	require.Contains(t, open.Message, "undetermined")
	require.NotEmpty(t, open.XXX_unrecognized)
}

func TestStoppingStoreAnswersAndEnds(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) { f.wrap(o); f.write = until(slow) })
	l := r.open(t)
	held := l.send(putCmd("k", "v"))
	l.call(emptyCmd(1, 0)) // the one before is in service

	drained := make(chan error, 1)
	go func() { drained <- r.server.Drain(t.Context()) }()
	wait.Until(t, "the server reports that it stops", func() bool { return healthOf(t, r) == "NOT_SERVING" })
	refused := l.call(putCmd("k", "w")).GetRawPut().RegionError
	require.Contains(t, refused.Message, "stopping")
	require.Nil(t, refused.ServerIsBusy)
	unary, err := r.RawGet(t.Context(), &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte("k")})
	require.NoError(t, err)
	require.Contains(t, unary.RegionError.Message, "stopping")
	require.Empty(t, drained)

	close(slow)
	require.Nil(t, l.collect(1)[held].GetRawPut().RegionError)
	require.NoError(t, <-drained)
	_, err = l.Recv()
	require.ErrorIs(t, err, io.EOF)
	r.grpc.GracefulStop()
}

// A frame without commands has nothing that could be answered, so its bytes must
// not count as being in service.
func TestFramesWithoutCommandsHoldNoRoom(t *testing.T) {
	r := start(t, func(o *server.Options) { o.Limits = server.Limits{RequestBytes: 1 << 20} })
	l := r.open(t)
	unknown := protowire.AppendBytes(protowire.AppendTag(nil, 100, protowire.BytesType), make([]byte, 600<<10))
	for range 3 {
		require.NoError(t, l.Send(&tikvpb.BatchCommandsRequest{XXX_unrecognized: unknown}))
	}
	require.Nil(t, l.call(putCmd("k", "v")).GetRawPut().RegionError)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, r.server.Drain(ctx))
}

func TestForwardedRequestsAreRefused(t *testing.T) {
	r := start(t, nil)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "tikv-forwarded-host", "127.0.0.1:20161")
	_, err := r.RawGet(ctx, &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte("k")})
	require.Equal(t, codes.Unimplemented, status.Code(err))
	stream, err := r.BatchCommands(ctx)
	require.NoError(t, err)
	_, err = stream.Recv()
	require.Equal(t, codes.Unimplemented, status.Code(err))
	harmless := metadata.AppendToOutgoingContext(t.Context(), "tikv-batch-conn-index", "3")
	_, err = r.RawGet(harmless, &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte("k")})
	require.NoError(t, err)
}

func TestFeedbackRidesOnFrames(t *testing.T) {
	r := start(t, nil)
	l := r.open(t)
	require.NoError(t, l.Send(&tikvpb.BatchCommandsRequest{Requests: []*tikvpb.BatchCommandsRequest_Request{emptyCmd(1, 0)}, RequestIds: []uint64{1}}))
	f, err := l.Recv()
	require.NoError(t, err)
	require.NotZero(t, f.HealthFeedback.GetFeedbackSeqNo())
	require.EqualValues(t, 1, f.HealthFeedback.SlowScore)
}
