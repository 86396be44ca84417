package transport_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/raftstore/transport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	cluster     = 77
	incarnation = 10      // of the stores that listen and of the one that dials
	unwanted    = 1 << 40 // a region the store refuses messages for
	patience    = wait.Deadline
)

// store is the receiving half of a store.
type store struct {
	tikvpb.UnimplementedTikvServer
	receiver *transport.Receiver
	got      chan *raft_serverpb.RaftMessage
	grpc     *grpc.Server
	addr     string
	serving  sync.WaitGroup
}

func (s *store) HandleRaftMessage(m *raft_serverpb.RaftMessage) error {
	if m.RegionId == unwanted {
		return errors.New("not found")
	}
	s.got <- m
	return nil
}

func (s *store) BatchRaft(stream tikvpb.Tikv_BatchRaftServer) error {
	return s.receiver.BatchRaft(stream)
}

func (s *store) Raft(stream tikvpb.Tikv_RaftServer) error { return s.receiver.Raft(stream) }

func (s *store) Snapshot(stream tikvpb.Tikv_SnapshotServer) error { return s.receiver.Snapshot(stream) }

// listen starts a store; an empty addr takes any free port.
func listen(t *testing.T, id uint64, addr string) *store {
	t.Helper()
	return listenFor(t, id, addr, nil)
}

// listenFor is listen for snapshots as well.
func listenFor(t *testing.T, id uint64, addr string, snapshots transport.SnapshotHandler) *store {
	t.Helper()
	if addr == "" {
		addr = "127.0.0.1:0"
	}
	s := &store{got: make(chan *raft_serverpb.RaftMessage, 100_000)}
	s.receiver = transport.NewReceiver(transport.ReceiverOptions{StoreID: id, ClusterID: cluster, Incarnation: incarnation, Handler: s, Snapshots: snapshots})
	s.grpc = grpc.NewServer(codec.ServerOption(), grpc.MaxRecvMsgSize(64<<20))
	tikvpb.RegisterTikvServer(s.grpc, s)
	lis, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	s.addr = lis.Addr().String()
	s.serving.Go(func() { _ = s.grpc.Serve(lis) }) // ends with stop
	t.Cleanup(s.stop)
	return s
}

func (s *store) stop() {
	s.grpc.Stop()
	s.serving.Wait()
}

func (s *store) await(t *testing.T) *raft_serverpb.RaftMessage {
	t.Helper()
	select {
	case m := <-s.got:
		return m
	case <-time.After(patience):
		t.Fatal("no message arrived")
		return nil
	}
}

// dialer is the sending half of store 1; where each store is can be changed.
type dialer struct {
	*transport.Transport
	where       sync.Map // store id -> address
	resolved    atomic.Int32
	unreachable chan uint64
	metrics     *prometheus.Registry
}

func dial(t *testing.T, change func(*transport.Options)) *dialer {
	t.Helper()
	d := &dialer{unreachable: make(chan uint64, 100_000), metrics: prometheus.NewRegistry()}
	o := transport.Options{
		StoreID: 1, ClusterID: cluster, Incarnation: incarnation, Metrics: d.metrics,
		Resolve: func(_ context.Context, id uint64) (string, error) {
			d.resolved.Add(1)
			if addr, ok := d.where.Load(id); ok {
				return addr.(string), nil
			}
			return "", errors.Errorf("store %d: unknown", id)
		},
		Unreachable: func(id uint64) { d.unreachable <- id },
		DialOptions: []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())},
	}
	if change != nil {
		change(&o)
	}
	d.Transport = transport.New(o)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d
}

func message(to, region uint64, data int) *raft_serverpb.RaftMessage {
	return &raft_serverpb.RaftMessage{
		RegionId: region, FromPeer: &metapb.Peer{Id: 11, StoreId: 1}, ToPeer: &metapb.Peer{Id: 12, StoreId: to},
		Message: &eraftpb.Message{MsgType: eraftpb.MessageType_MsgAppend, Entries: []*eraftpb.Entry{{Index: region, Data: make([]byte, data)}}},
	}
}

// deliver sends until something arrives, as Raft does.
func (d *dialer) deliver(t *testing.T, s *store, m func() *raft_serverpb.RaftMessage) *raft_serverpb.RaftMessage {
	t.Helper()
	deadline := time.After(patience)
	for {
		d.Send(m())
		d.Flush()
		select {
		case got := <-s.got:
			return got
		case <-d.unreachable:
		case <-deadline:
			t.Fatal("no message arrived")
		}
	}
}

func TestMessagesArriveInOrder(t *testing.T) {
	s, d := listen(t, 2, ""), dial(t, nil)
	d.where.Store(uint64(2), s.addr)
	const n = 5000
	for i := range uint64(n) {
		d.Send(message(2, i+1, 10))
		if i%7 == 0 {
			d.Flush()
		}
	}
	d.Flush()
	for i := range uint64(n) {
		require.Equal(t, i+1, s.await(t).RegionId)
	}
	require.Less(t, value(t, d.metrics, "flotilla_transport_sent_frames_total"), float64(n)/2, "messages must share frames")
	require.EqualValues(t, n, value(t, d.metrics, "flotilla_transport_sent_messages_total"))
	require.EqualValues(t, 1, d.resolved.Load())
}

func TestLargeMessagesArrive(t *testing.T) {
	s, d := listen(t, 2, ""), dial(t, nil)
	d.where.Store(uint64(2), s.addr)
	sizes := []int{8 << 20, 1, 3 << 20, 0, 1 << 20, 1<<20 - 50}
	for i, size := range sizes {
		d.Send(message(2, uint64(i+1), size))
	}
	d.Flush()
	for i, size := range sizes {
		m := s.await(t)
		require.EqualValues(t, i+1, m.RegionId)
		require.Len(t, m.Message.Entries[0].Data, size)
	}
}

// The receiving store restarts at the same address, then moves to another one.
func TestStoreComesBack(t *testing.T) {
	s, d := listen(t, 2, ""), dial(t, nil)
	d.where.Store(uint64(2), s.addr)
	next := func() *raft_serverpb.RaftMessage { return message(2, 1, 1) }
	d.deliver(t, s, next)
	s.stop()
	require.EqualValues(t, 2, <-d.unreachable)

	again := listen(t, 2, s.addr)
	d.deliver(t, again, next)
	again.stop()

	moved := listen(t, 2, "")
	d.where.Store(uint64(2), moved.addr)
	d.deliver(t, moved, next)
}

// An address was given to another store: it must not take the messages, and the
// sender must ask for the address again.
func TestOtherStoreAtTheAddress(t *testing.T) {
	wrong, right, d := listen(t, 3, ""), listen(t, 2, ""), dial(t, nil)
	d.where.Store(uint64(2), wrong.addr)
	d.Send(message(2, 1, 1))
	d.Flush()
	require.EqualValues(t, 2, <-d.unreachable)
	d.where.Store(uint64(2), right.addr)
	d.deliver(t, right, func() *raft_serverpb.RaftMessage { return message(2, 2, 1) })
	require.Empty(t, wrong.got)
	require.Greater(t, d.resolved.Load(), int32(1))
}

func TestUnknownAndDeafStoresAreUnreachable(t *testing.T) {
	d := dial(t, func(o *transport.Options) { o.ConnectTimeout = 50 * time.Millisecond })
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts and never answers
	require.NoError(t, err)
	defer func() { require.NoError(t, silent.Close()) }()
	d.where.Store(uint64(3), silent.Addr().String())
	d.where.Store(uint64(4), "127.0.0.1:1")
	for _, id := range []uint64{2, 3, 4} {
		d.Send(message(id, 1, 1))
		d.Flush()
		require.Equal(t, id, <-d.unreachable)
	}
}

func TestFullQueueDropsAndReports(t *testing.T) {
	d := dial(t, func(o *transport.Options) {
		o.QueueBytes = 1000
		o.Resolve = func(ctx context.Context, _ uint64) (string, error) { <-ctx.Done(); return "", ctx.Err() }
	})
	for range 20 {
		d.Send(message(2, 1, 100))
	}
	require.EqualValues(t, 2, <-d.unreachable)
	require.Empty(t, d.unreachable, "once for all that were dropped")
	require.Greater(t, value(t, d.metrics, "flotilla_transport_send_dropped_total"), 5.0)
}

func TestSelfAndNobodyAreRefused(t *testing.T) {
	d := dial(t, nil)
	d.Send(message(1, 1, 1))
	d.Send(message(0, 1, 1))
	d.Send(&raft_serverpb.RaftMessage{})
	d.Flush()
	require.EqualValues(t, 3, value(t, d.metrics, "flotilla_transport_send_dropped_total"))
	require.Zero(t, d.resolved.Load())
}

func TestSendAfterCloseIsHarmless(t *testing.T) {
	d := dial(t, nil)
	require.NoError(t, d.Close())
	d.Send(message(2, 1, 1))
	d.Flush()
}

// open dials a receiver as a stranger would.
func open(t *testing.T, s *store, pairs ...string) tikvpb.Tikv_BatchRaftClient {
	t.Helper()
	conn, err := grpc.NewClient(s.addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(codec.CallOption()))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, conn.Close()) })
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	stream, err := tikvpb.NewTikvClient(conn).BatchRaft(metadata.AppendToOutgoingContext(ctx, pairs...))
	require.NoError(t, err)
	return stream
}

func header(clusterID, from, to, incarnation any) []string {
	return []string{
		"flotilla-cluster-id", fmt.Sprint(clusterID), "flotilla-store-id", fmt.Sprint(from),
		"flotilla-to-store-id", fmt.Sprint(to), "flotilla-incarnation", fmt.Sprint(incarnation),
	}
}

func TestStrangersAreRefused(t *testing.T) {
	s := listen(t, 2, "")
	for _, c := range []struct {
		name  string
		pairs []string
		code  codes.Code
	}{
		{"no metadata", nil, codes.InvalidArgument},
		{"half", header(cluster, 1, 2, 1)[:6], codes.InvalidArgument},
		{"repeated", append(header(cluster, 1, 2, 1), "flotilla-store-id", "1"), codes.InvalidArgument},
		{"not a number", header(cluster, "x", 2, 1), codes.InvalidArgument},
		{"negative", header(cluster, 1, -2, 1), codes.InvalidArgument},
		{"cluster", header(cluster+1, 1, 2, 1), codes.FailedPrecondition},
		{"store", header(cluster, 1, 3, 1), codes.FailedPrecondition},
		{"itself", header(cluster, 2, 2, 1), codes.FailedPrecondition},
		{"nobody", header(cluster, 0, 2, 1), codes.FailedPrecondition},
	} {
		err := open(t, s, c.pairs...).RecvMsg(new(raft_serverpb.Done))
		require.Equal(t, c.code, status.Code(err), "%s: %v", c.name, err)
	}
	require.Empty(t, s.got)
}

func send(t *testing.T, stream tikvpb.Tikv_BatchRaftClient, msgs ...*raft_serverpb.RaftMessage) {
	t.Helper()
	require.NoError(t, stream.Send(&tikvpb.BatchRaftMessage{Msgs: msgs}))
}

// Of two processes with one store id the later is heard; when it has gone, the
// other may come back.
func TestLaterIncarnationWins(t *testing.T) {
	s := listen(t, 2, "")
	old := open(t, s, header(cluster, 1, 2, 5)...)
	send(t, old, message(2, 1, 1))
	s.await(t)
	fresh := open(t, s, header(cluster, 1, 2, 6)...)
	send(t, fresh, message(2, 2, 1))
	s.await(t)
	require.Equal(t, codes.Aborted, status.Code(old.RecvMsg(new(raft_serverpb.Done))))
	require.Equal(t, codes.FailedPrecondition, status.Code(open(t, s, header(cluster, 1, 2, 5)...).RecvMsg(new(raft_serverpb.Done))))

	_, err := fresh.CloseAndRecv()
	require.NoError(t, err)
	wait.Until(t, "the stream is accepted", func() bool {
		back := open(t, s, header(cluster, 1, 2, 5)...)
		send(t, back, message(2, 3, 1))
		_, err := back.CloseAndRecv()
		return err == nil
	})
	require.EqualValues(t, 3, s.await(t).RegionId)
}

// A refused message is dropped; one for another store, or in the name of one, ends
// the stream.
func TestWhatEndsAStream(t *testing.T) {
	s := listen(t, 2, "")
	stream := open(t, s, header(cluster, 1, 2, 1)...)
	send(t, stream, message(2, unwanted, 1), message(2, 1, 1))
	require.EqualValues(t, 1, s.await(t).RegionId)
	send(t, stream, message(3, 2, 1))
	err := stream.RecvMsg(new(raft_serverpb.Done))
	require.Equal(t, codes.FailedPrecondition, status.Code(err))
	require.ErrorContains(t, err, "store not match")

	liar := open(t, s, header(cluster, 3, 2, 1)...)
	send(t, liar, message(2, 1, 1))
	err = liar.RecvMsg(new(raft_serverpb.Done))
	require.Equal(t, codes.PermissionDenied, status.Code(err))
	require.ErrorContains(t, err, "store 3 cannot send messages of store 1")
	require.Empty(t, s.got)
}

func TestSingleMessageStream(t *testing.T) {
	s := listen(t, 2, "")
	conn, err := grpc.NewClient(s.addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(codec.CallOption()))
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	stream, err := tikvpb.NewTikvClient(conn).Raft(metadata.AppendToOutgoingContext(t.Context(), header(cluster, 1, 2, 1)...))
	require.NoError(t, err)
	require.NoError(t, stream.Send(message(2, 5, 1)))
	_, err = stream.CloseAndRecv()
	require.NoError(t, err)
	require.EqualValues(t, 5, s.await(t).RegionId)
}

func value(t *testing.T, r *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := r.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

func TestBothEndsKnowOfAnOpenStream(t *testing.T) {
	s, d := listen(t, 2, ""), dial(t, nil)
	d.where.Store(uint64(2), s.addr)
	closed := func() bool { return !d.SendsTo(2) && !s.receiver.ReceivesFrom(1) }
	require.True(t, closed())
	d.deliver(t, s, func() *raft_serverpb.RaftMessage { return message(2, 1, 0) })
	require.True(t, d.SendsTo(2))
	require.True(t, s.receiver.ReceivesFrom(1))
	s.stop()
	wait.Until(t, "the connection is closed", closed)
}
