package server_test

import (
	"bytes"
	"context"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/internal/slowlog"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/proto/codec"
)

// held is how long the tests keep a request in a phase. They assert only lower bounds, which a slow
// machine cannot break.
const held = 10 * time.Millisecond

// traced is a store that records every request. The test can hold its reads and writes.
type traced struct {
	*rig
	t      *testing.T
	faulty faulty
	last   atomic.Pointer[phase.Trace] // of the last request that asked for a view or a timestamp
}

func startTraced(t *testing.T, change func(*traced, *server.Options)) *traced {
	r := &traced{t: t}
	r.faulty.snapshot = r.note
	r.rig = start(t, func(o *server.Options) {
		r.faulty.wrap(o)
		o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0)})
		o.Slow = new(slowlog.Log)
		o.Slow.SetThreshold(1)
		if change != nil {
			change(r, o)
		}
	})
	return r
}

func (r *traced) note(ctx context.Context) error {
	r.last.Store(phase.From(ctx))
	return nil
}

// awaitHeld waits until the last request has been in a phase for long enough.
func (r *traced) awaitHeld(p phase.Phase) {
	r.t.Helper()
	wait.Until(r.t, "the request is in the phase "+phase.Names[p], func() bool {
		trace := r.last.Load()
		if trace == nil {
			return false
		}
		spent, _ := trace.Read()
		return spent[p] >= held
	})
}

// holdOnce waits for a condition, and then lets enough time pass.
func (r *traced) holdOnce(condition func() bool) {
	r.t.Helper()
	wait.Until(r.t, "the request has come far enough", condition)
	<-time.After(held)
}

func (r *traced) recorded() (requests []*inspectpb.SlowRequest) {
	response, err := inspectpb.NewInspectClient(r.conn).SlowRequests(r.t.Context(), &inspectpb.SlowRequestsRequest{StoreId: storeID})
	require.NoError(r.t, err)
	for _, data := range response.Requests {
		require.False(r.t, bytes.Contains(data, []byte("secret")), "a key or a value in %q", data)
		request := new(inspectpb.SlowRequest)
		require.NoError(r.t, proto.Unmarshal(data, request))
		requests = append(requests, request)
	}
	return requests
}

// requireHeld waits for a recorded request of a method that was held in a phase.
func (r *traced) requireHeld(method string, p phase.Phase) (found *inspectpb.SlowRequest) {
	r.t.Helper()
	wait.Until(r.t, method+" is in the phase "+phase.Names[p], func() bool {
		for _, found = range r.recorded() {
			if found.Method == method && time.Duration(found.PhaseNanos[p]) >= held {
				return true
			}
		}
		return false
	})
	return found
}

func TestEveryKindOfRequestIsRecordedOnce(t *testing.T) {
	for _, door := range []string{"unary", "stream"} {
		r := startTraced(t, nil)
		call := unaryDoor(r.rig)
		if door == "stream" {
			call = streamDoor(r.open(t))
		}
		elsewhere, key := kctx(), []byte("secret")
		elsewhere.RegionId++
		ask[kvrpcpb.RawPutResponse](t, call, &kvrpcpb.RawPutRequest{Context: kctx(), Key: key, Value: key})
		ask[kvrpcpb.RawGetResponse](t, call, &kvrpcpb.RawGetRequest{Context: kctx(), Key: key})
		ask[kvrpcpb.RawScanResponse](t, call, &kvrpcpb.RawScanRequest{Context: kctx(), StartKey: key, Limit: 1})
		call(t, &kvrpcpb.RawDeleteRequest{Context: elsewhere, Key: key}, new(kvrpcpb.RawDeleteResponse))
		write(t, call, ms(2), ms(3), "secret", "secret")
		call(t, prewrite(ms(1), "secret", "secret"), new(kvrpcpb.PrewriteResponse))
		call(t, prewrite(ms(4), "secret", "secret"), new(kvrpcpb.PrewriteResponse))
		call(t, get(ms(3), "secret"), new(kvrpcpb.GetResponse))

		type row struct {
			method string
			region uint64
			err    string
		}
		var got []row
		for _, request := range r.recorded() {
			got = append(got, row{request.Method, request.RegionId, request.Error})
			require.Regexp(t, `^127\.0\.0\.1:\d+$`, request.Address)
		}
		require.Equal(t, []row{
			{"RawPut", regionID, ""}, {"RawGet", regionID, ""}, {"RawScan", regionID, ""}, {"RawDelete", regionID + 1, "region_not_found"},
			{"KvPrewrite", regionID, ""}, {"KvCommit", regionID, ""}, {"KvPrewrite", regionID, "key_error"}, {"KvPrewrite", regionID, ""},
			{"KvGet", regionID, ""},
		}, got, door)
	}
}

func TestEachCommandOfAGroupIsRecorded(t *testing.T) {
	r := startTraced(t, nil)
	r.open(t).collectAll(putCmd("a", "1"), putCmd("b", "2"), deleteCmd("c"), getCmd("a"), getCmd(""),
		wrap(t, prewrite(ms(1), "x", "1")), wrap(t, prewrite(ms(1), "y", "1")))
	var got []string
	for _, request := range r.recorded() {
		got = append(got, request.Method+" "+request.Error)
	}
	require.ElementsMatch(t, []string{"RawPut ", "RawPut ", "RawDelete ", "RawGet ", "RawGet invalid_request", "KvPrewrite ", "KvPrewrite "}, got)
}

func TestFastRequestsAreNotRecorded(t *testing.T) {
	r := startTraced(t, func(_ *traced, o *server.Options) { o.Slow.SetThreshold(time.Hour) })
	r.open(t).collectAll(putCmd("a", "1"), getCmd("a"), wrap(t, prewrite(ms(1), "x", "1")))
	require.Empty(t, r.recorded())
}

func TestOnlyTheNamedStoreIsInspected(t *testing.T) {
	client := inspectpb.NewInspectClient(start(t, nil).conn)
	const rejected = codes.FailedPrecondition
	for _, c := range []struct {
		name           string
		cluster, store uint64
		slow, replica  codes.Code
	}{
		{"this store", cluster, storeID, codes.OK, codes.NotFound},
		{"this store, without a cluster", 0, storeID, codes.OK, codes.NotFound},
		{"another store", cluster, storeID + 1, rejected, rejected},
		{"another store, without a cluster", 0, storeID + 1, rejected, rejected},
		{"another cluster", cluster + 1, storeID, rejected, rejected},
	} {
		_, err := client.SlowRequests(t.Context(), &inspectpb.SlowRequestsRequest{ClusterId: c.cluster, StoreId: c.store})
		require.Equal(t, c.slow, status.Code(err), c.name)

		_, err = client.Replica(t.Context(), &inspectpb.ReplicaRequest{ClusterId: c.cluster, StoreId: c.store, RegionId: 5})
		require.Equal(t, c.replica, status.Code(err), c.name)
	}
}

// The tests of raftstore do the same for the phases below the backend.
func TestTimeLandsInThePhaseThatHoldsARequest(t *testing.T) {
	// blocked starts a store whose writes wait for release.
	blocked := func(t *testing.T, limits server.Limits) (_ *traced, writes *atomic.Int32, release func()) {
		gate, release := context.WithCancel(t.Context())
		writes = new(atomic.Int32)
		return startTraced(t, func(r *traced, o *server.Options) {
			o.Limits = limits
			r.faulty.write = func(ctx context.Context) error {
				writes.Add(1)
				return until(gate.Done())(ctx)
			}
		}), writes, release
	}
	t.Run("memory of a call", func(t *testing.T) {
		r, writes, release := blocked(t, server.Limits{RequestBytes: 1 << 20, Patience: patience})
		r.open(t).send(puts(1, 1<<20-100)...)
		r.holdOnce(func() bool { return writes.Load() == 1 })
		done := make(chan error, 1)
		go func() {
			_, err := r.RawPut(t.Context(), &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("k"), Value: make([]byte, 100<<10)})
			done <- err
		}()
		r.holdOnce(func() bool { return r.server.RequestBytes() > 1<<20 })
		release()
		require.NoError(t, <-done)
		r.requireHeld("RawPut", phase.Memory)
	})
	t.Run("memory of a rejected frame", func(t *testing.T) {
		r, _, release := blocked(t, server.Limits{RequestBytes: 1 << 20, Patience: held})
		defer release()
		l := r.open(t)
		l.send(puts(1, 1<<20-100)...)
		l.send(puts(1, 100<<10)[0], wrap(t, prewrite(ms(1), "secret", "v")))
		for _, method := range []string{"RawPut", "KvPrewrite"} {
			found := r.requireHeld(method, phase.Memory)
			require.Equal(t, "server_is_busy", found.Error)
			require.EqualValues(t, regionID, found.RegionId)
		}
	})
	t.Run("receive", func(t *testing.T) {
		r := startTraced(t, nil)
		gate, release := context.WithCancel(t.Context())
		conn, err := grpc.NewClient(r.addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(codec.CallOption()),
			grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
				c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
				return &stalling{Conn: c, left: 100 << 10, gate: gate.Done()}, err
			}))
		require.NoError(t, err)
		defer conn.Close()
		defer release()
		(&rig{TikvClient: tikvpb.NewTikvClient(conn)}).open(t).send(puts(1, 500<<10)...)
		r.holdOnce(func() bool { return r.server.RequestBytes() > 0 })
		release()
		r.requireHeld("RawPut", phase.Receive)
	})
	t.Run("execute, and the worker of the next region", func(t *testing.T) {
		gate, release := context.WithCancel(t.Context())
		r := startTraced(t, func(r *traced, _ *server.Options) {
			r.faulty.snapshot = func(ctx context.Context) error {
				defer func() { <-gate.Done() }() // like a disk, it does not wait under ctx
				return r.note(ctx)
			}
		})
		next := getCmd("k")
		next.GetRawGet().Context.RegionId++
		r.open(t).send(getCmd("k"), next)
		r.awaitHeld(phase.Execute)
		release()
		r.requireHeld("RawGet", phase.Execute)
		wait.Until(t, "both requests are recorded", func() bool { return len(r.recorded()) == 2 })
		require.GreaterOrEqual(t, time.Duration(r.recorded()[1].PhaseNanos[phase.Worker]), held)
	})
	t.Run("scheduler", func(t *testing.T) {
		gate, release := context.WithCancel(t.Context())
		r := startTraced(t, func(r *traced, o *server.Options) {
			o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0), Now: func(ctx context.Context) (uint64, error) {
				defer func() { <-gate.Done() }()
				return ms(9), r.note(ctx)
			}})
		})
		r.open(t).send(wrap(t, get(ms(1), "k")))
		r.awaitHeld(phase.Scheduler)
		release()
		r.requireHeld("KvGet", phase.Scheduler)
	})
	for method, second := range map[string]any{"KvPrewrite": prewrite(ms(2), "k", "2"), "KvGet": get(ms(9), "k")} {
		t.Run("latch of "+method, func(t *testing.T) {
			r, writes, release := blocked(t, server.Limits{})
			l, first := r.open(t), prewrite(ms(1), "k", "1")
			first.TryOnePc = true // readers wait for such a write too
			l.send(wrap(t, first))
			r.holdOnce(func() bool { return writes.Load() == 1 })
			l.send(wrap(t, second))
			r.awaitHeld(phase.Latch)
			release()
			r.requireHeld(method, phase.Latch)
		})
	}
	t.Run("send", func(t *testing.T) {
		r := startTraced(t, func(_ *traced, o *server.Options) { o.Limits = server.Limits{StreamAnswerBytes: 1, FrameBytes: 1} })
		l := r.open(t)
		l.call(putCmd("k", string(make([]byte, 700<<10))))
		gets := make([]*tikvpb.BatchCommandsRequest_Request, 60) // more than HTTP/2 buffers
		for i := range gets {
			gets[i] = getCmd("k")
		}
		l.send(gets...)
		r.awaitHeld(phase.Send)
		l.collect(len(gets))
		r.requireHeld("RawGet", phase.Send)
	})
}

// stalling is a connection that stops writing after some bytes, until its gate is closed.
type stalling struct {
	net.Conn
	left int
	gate <-chan struct{}
}

func (c *stalling) Write(p []byte) (int, error) {
	if c.left -= len(p); c.left < 0 {
		<-c.gate
	}
	return c.Conn.Write(p)
}

// The raftstore keeps the trace of a request that has timed out, until it gets to that request.
func TestATraceKeepsNoRequestInMemory(t *testing.T) {
	const frames, size = 32, 1 << 20
	var mu sync.Mutex
	var kept []*phase.Trace
	s := startTraced(t, func(r *traced, _ *server.Options) {
		r.faulty.snapshot = func(ctx context.Context) error {
			mu.Lock()
			defer mu.Unlock()
			kept = append(kept, phase.From(ctx))
			return context.DeadlineExceeded
		}
	}).open(t)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for range frames {
		large := wrap(t, prewrite(ms(1), "z", strings.Repeat("v", size)))
		s.collectAll(getCmd("a"), wrap(t, prewrite(ms(1), "x", "1")), wrap(t, prewrite(ms(1), "y", "1")), large)
	}
	require.Less(t, heap()-before, int64(frames*size/2))
	mu.Lock()
	defer mu.Unlock()
	require.GreaterOrEqual(t, len(kept), 3*frames)
}
