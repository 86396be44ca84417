package level

import (
	"context"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
)

// An announcement is a Raft message with only the level in force and the kind, alone in its frame
// or chunk. It names no store, and a release without levels ends a stream at a message that is not
// for its store. Later releases end it if the level is above their own. That keeps new data from an
// older release that serves without the scheduler.

// The streams that carry entries and rows from store to store.
const (
	raftMethod     = "/tikvpb.Tikv/BatchRaft"
	snapshotMethod = "/tikvpb.Tikv/Snapshot"
)

// Announce is the gRPC interceptor for the streams that this store opens to others.
func (g *Gate) Announce(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, o...)
	if err != nil {
		return nil, err
	}
	return &announcing{ClientStream: stream, gate: g}, nil
}

// announcing sends an announcement before the first message that follows each change of the level or the kind.
type announcing struct {
	grpc.ClientStream
	gate      *Gate
	announced uint64
	kind      kind.Kind
}

// SendMsg implements grpc.ClientStream.
func (s *announcing) SendMsg(next any) error {
	level := s.gate.InForce()
	if k := s.gate.announcedKind(level); k != s.kind || level > s.announced {
		s.announced, s.kind = level, k
		m := new(raft_serverpb.RaftMessage)
		extpb.RaftMessage(m).AddLevelInForce(level)
		if k != "" {
			extpb.RaftMessage(m).AddKind(string(k))
		}
		var frame any = &tikvpb.BatchRaftMessage{Msgs: []*raft_serverpb.RaftMessage{m}}
		if _, is := next.(*raft_serverpb.SnapshotChunk); is {
			frame = &raft_serverpb.SnapshotChunk{Message: m}
		}
		if err := s.ClientStream.SendMsg(frame); err != nil {
			return err
		}
	}
	return s.ClientStream.SendMsg(next)
}

// Listen is the gRPC interceptor for the streams that this store serves. Their handlers check
// the sender before they receive anything.
func (g *Gate) Listen(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
	if info.FullMethod == raftMethod || info.FullMethod == snapshotMethod {
		stream = listening{stream, g}
	}
	return serve(server, stream)
}

// listening takes the announcements out of a stream.
type listening struct {
	grpc.ServerStream
	gate *Gate
}

// RecvMsg implements grpc.ServerStream.
func (s listening) RecvMsg(frame any) error {
	for {
		if err := s.ServerStream.RecvMsg(frame); err != nil {
			return err
		}
		fields := announcement(frame)
		level := fields.LevelInForce()
		switch {
		case level == 0:
			return nil
		case level > s.gate.newest:
			return status.Errorf(codes.FailedPrecondition, "raft stream: the sender writes data of feature level %d, "+
				"and this store has level %d: upgrade it", level, s.gate.newest)
		}
		if err := s.gate.Adopt(level, kind.Kind(fields.Kind())); err != nil {
			return status.Error(codes.Unavailable, err.Error())
		}
	}
}

// announcement returns the fields of an announcement, and nil for any other frame or chunk.
func announcement(frame any) *extpb.RaftMessageFields {
	var m *raft_serverpb.RaftMessage
	switch f := frame.(type) {
	case *tikvpb.BatchRaftMessage:
		if len(f.Msgs) == 1 {
			m = f.Msgs[0]
		}
	case *raft_serverpb.SnapshotChunk:
		m = f.Message
	}
	if m == nil || m.ToPeer != nil {
		return nil
	}
	return extpb.RaftMessage(m)
}
