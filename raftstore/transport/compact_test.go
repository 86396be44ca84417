package transport_test

import (
	"net"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
	"github.com/flotillakv/flotilla/raftstore/transport"
)

// compactStore takes compact messages, and marks them with a start key.
type compactStore struct{ *store }

func (s compactStore) HandleCompact(m *raftframe.Message) error {
	marked := m.Expand()
	marked.StartKey = []byte("compact")
	return s.HandleRaftMessage(marked)
}

// olderStore receives as the stores of 0.2.0 do: it sends no header, and ignores unknown fields.
type olderStore struct{ *store }

func (s olderStore) BatchRaft(stream tikvpb.Tikv_BatchRaftServer) error {
	for {
		frame, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, m := range frame.Msgs {
			s.got <- m
		}
	}
}

// serveAs starts store 2 with a server of choice.
func serveAs(t *testing.T, addr string, server func(*store) tikvpb.TikvServer) *store {
	s := &store{got: make(chan *raft_serverpb.RaftMessage, 100_000), grpc: grpc.NewServer(codec.ServerOption())}
	s.receiver = transport.NewReceiver(transport.ReceiverOptions{StoreID: 2, ClusterID: cluster, Incarnation: incarnation, Handler: compactStore{s}})
	tikvpb.RegisterTikvServer(s.grpc, server(s))
	lis, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	s.addr = lis.Addr().String()
	s.serving.Go(func() { _ = s.grpc.Serve(lis) }) // ends with stop
	t.Cleanup(s.stop)
	return s
}

func current(s *store) tikvpb.TikvServer { return s }

func accepted(index uint64) *raft_serverpb.RaftMessage {
	return (&raftframe.Message{Region: 10, From: 11, FromStore: 1, To: 12, ToStore: 2, Term: 6, Index: index}).Expand()
}

func TestEachStreamAgreesOnCompactMessages(t *testing.T) {
	s, d := serveAs(t, "127.0.0.1:0", current), dial(t, nil)
	d.where.Store(uint64(2), s.addr)
	first := func() *raft_serverpb.RaftMessage { return accepted(0) }
	for tries := 0; d.deliver(t, s, first).StartKey == nil; tries++ { // the first ones leave before the offer arrives
		require.Less(t, tries, 100_000)
	}
	// exchange sends messages of both forms, checks their order, and returns how many arrived compact.
	exchange := func() (compact int) {
		for i := uint64(1); i <= 100; i++ {
			m := accepted(i)
			if i%10 == 0 {
				m.Message.MsgType = eraftpb.MessageType_MsgHeartbeat
			}
			d.Send(m)
		}
		d.Flush()
		for next := uint64(1); next <= 100; {
			if m := s.await(t); m.Message.Index != 0 {
				require.Equal(t, next, m.Message.Index)
				next, compact = next+1, compact+min(1, len(m.StartKey))
			}
		}
		return compact
	}
	require.Equal(t, 90, exchange())

	s.stop()
	s = serveAs(t, s.addr, func(s *store) tikvpb.TikvServer { return olderStore{s} })
	d.deliver(t, s, first)
	require.Zero(t, exchange(), "the store has gone back to an older release")
}

func TestAMalformedFrameEndsItsStream(t *testing.T) {
	stream := open(t, serveAs(t, "127.0.0.1:0", current), header(cluster, 1, 2, incarnation)...)
	var w raftframe.Writer
	w.Add(accepted(1))
	w.AddCompact(accepted(2))
	frame := w.Frame()
	frame.Msgs = nil
	require.NoError(t, stream.Send(frame))
	_, err := stream.CloseAndRecv()
	require.Equal(t, codes.InvalidArgument, status.Code(err), err)
}
