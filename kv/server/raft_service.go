package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// BatchRaft takes the Raft messages of another store.
func (s *Server) BatchRaft(stream tikvpb.Tikv_BatchRaftServer) error {
	if s.receiver == nil {
		return status.Error(codes.Unimplemented, "this server takes no raft messages")
	}
	ctx, done := s.raftContext(stream.Context())
	defer done()
	return s.receiver.BatchRaft(batchRaftStream{stream, ctx})
}

// Raft is BatchRaft with one message at a time.
func (s *Server) Raft(stream tikvpb.Tikv_RaftServer) error {
	if s.receiver == nil {
		return status.Error(codes.Unimplemented, "this server takes no raft messages")
	}
	ctx, done := s.raftContext(stream.Context())
	defer done()
	return s.receiver.Raft(raftStream{stream, ctx})
}

// Snapshot takes the data of a region from another store.
func (s *Server) Snapshot(stream tikvpb.Tikv_SnapshotServer) error {
	if s.receiver == nil {
		return status.Error(codes.Unimplemented, "this server takes no snapshots")
	}
	ctx, done := s.raftContext(stream.Context())
	defer done()
	return s.receiver.Snapshot(snapshotStream{stream, ctx})
}

// raftContext returns a context that ends with ctx or with Stop.
func (s *Server) raftContext(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	unwatch := context.AfterFunc(s.peerStreams, func() { cancel(context.Cause(s.peerStreams)) })
	return ctx, func() {
		unwatch()
		cancel(nil)
	}
}

type batchRaftStream struct {
	tikvpb.Tikv_BatchRaftServer
	ctx context.Context
}

func (s batchRaftStream) Context() context.Context { return s.ctx }

type snapshotStream struct {
	tikvpb.Tikv_SnapshotServer
	ctx context.Context
}

func (s snapshotStream) Context() context.Context { return s.ctx }

type raftStream struct {
	tikvpb.Tikv_RaftServer
	ctx context.Context
}

func (s raftStream) Context() context.Context { return s.ctx }

// ReceivesFrom reports whether another store has a Raft stream open to this one.
func (s *Server) ReceivesFrom(store uint64) bool {
	return s.receiver != nil && s.receiver.ReceivesFrom(store)
}
