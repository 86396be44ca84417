package level

import (
	"context"
	"errors"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/proto/kind"
)

type wireMessage interface {
	Reset()
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// sentFrames is the sending end of a stream, and receivedFrames the other.
type (
	sentFrames struct {
		grpc.ClientStream
		frames [][]byte
	}
	receivedFrames struct {
		grpc.ServerStream
		frames [][]byte
	}
)

func (s *sentFrames) SendMsg(m any) error {
	data, err := m.(wireMessage).Marshal()
	s.frames = append(s.frames, data)
	return err
}

func (s *receivedFrames) RecvMsg(m any) error {
	data := s.frames[0]
	s.frames = s.frames[1:]
	m.(wireMessage).Reset()
	return m.(wireMessage).Unmarshal(data)
}

// stream is one of the two streams between stores, with a frame to send and one to receive into.
type stream struct {
	method    string
	sent, got wireMessage
}

func eachStream(t *testing.T, test func(*testing.T, stream)) {
	m := &raft_serverpb.RaftMessage{RegionId: 7, ToPeer: &metapb.Peer{Id: 8, StoreId: 4}}
	for _, s := range []stream{
		{raftMethod, &tikvpb.BatchRaftMessage{Msgs: []*raft_serverpb.RaftMessage{m}}, new(tikvpb.BatchRaftMessage)},
		{snapshotMethod, &raft_serverpb.SnapshotChunk{Message: m}, new(raft_serverpb.SnapshotChunk)},
	} {
		t.Run(s.method, func(t *testing.T) { test(t, s) })
	}
}

// send returns the frames of a store of level 3 that sends one message at each of the levels.
func (s stream) send(t *testing.T, levels ...uint64) [][]byte {
	sender, wire := newStore(3, 0), new(sentFrames)
	out, err := sender.Announce(t.Context(), nil, nil, s.method,
		func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, ...grpc.CallOption) (grpc.ClientStream, error) {
			return wire, nil
		})
	require.NoError(t, err)
	for _, level := range levels {
		require.NoError(t, sender.adopt(level))
		require.NoError(t, out.SendMsg(s.sent))
	}
	return wire.frames
}

// receive returns the level that the receiver's directory has as each message arrives.
func (s stream) receive(t *testing.T, receiver *store, frames [][]byte) (marks []uint64, err error) {
	wire := &receivedFrames{frames: frames}
	err = receiver.Listen(nil, wire, &grpc.StreamServerInfo{FullMethod: s.method}, func(_ any, in grpc.ServerStream) error {
		for len(wire.frames) > 0 {
			if err := in.RecvMsg(s.got); err != nil {
				return err
			}
			require.Equal(t, s.sent, s.got)
			marks = append(marks, receiver.marked)
		}
		return nil
	})
	return marks, err
}

func TestDirectoryIsMarkedBeforeTheNextMessage(t *testing.T) {
	eachStream(t, func(t *testing.T, s stream) {
		levels := []uint64{0, 2, 2, 3, 3}
		frames := s.send(t, levels...)
		require.Len(t, frames, len(levels)+2, "one announcement for each level")
		marks, err := s.receive(t, newStore(3, 0), frames)
		require.NoError(t, err)
		require.Equal(t, levels, marks)

		unwritable, full := newStore(3, 0), errors.New("disk full")
		unwritable.o.Mark = func(uint64) error { return full }
		marks, err = s.receive(t, unwritable, frames)
		require.ErrorContains(t, err, full.Error())
		require.Equal(t, levels[:1], marks)
		require.Zero(t, unwritable.InForce())
	})
}

// A store of level 2 takes the messages of a later release until that uses level 3.
func TestStreamOfAHigherLevelEnds(t *testing.T) {
	eachStream(t, func(t *testing.T, s stream) {
		receiver := newStore(2, 0)
		marks, err := s.receive(t, receiver, s.send(t, 2, 3))
		require.ErrorContains(t, err, "data of feature level 3, and this store has level 2: upgrade it")
		require.Equal(t, []uint64{2}, marks)
		require.EqualValues(t, 2, receiver.marked)
	})
}

func TestStreamOfALowerLevelLowersNothing(t *testing.T) {
	eachStream(t, func(t *testing.T, s stream) {
		receiver := newStore(3, 3)
		marks, err := s.receive(t, receiver, s.send(t, 2))
		require.NoError(t, err)
		require.Equal(t, []uint64{3}, marks)
		require.EqualValues(t, 3, receiver.InForce())
	})
}

// Raw rows may belong to a keyspace, so a store must know the kind before it receives any.
func TestTheKindIsAnnouncedWithTheLevel(t *testing.T) {
	eachStream(t, func(t *testing.T, s stream) {
		level, wire := uint64(feature.Floor), new(sentFrames)
		sender, receiver := newStore(level, level), newStore(level, 0)
		out := &announcing{ClientStream: wire, gate: sender.Gate}
		for _, k := range []kind.Kind{kind.Undecided, kind.Transactional, kind.Transactional} {
			sender.o.Kind = func() kind.Kind { return k }
			require.NoError(t, out.SendMsg(s.sent))
		}
		var told []kind.Kind
		receiver.o.Told = func(k kind.Kind) error { told = append(told, k); return nil }
		_, err := s.receive(t, receiver, wire.frames)
		require.NoError(t, err)
		require.Equal(t, []kind.Kind{kind.Undecided, kind.Transactional}, told)
	})
}
