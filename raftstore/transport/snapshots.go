package transport

import (
	"context"
	"io"
	"strconv"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/snap"
)

// A snapshot travels over a stream of its own, on a connection of its own, so that no
// heartbeat ever waits for it. The first chunk has the Raft message and no data. The
// receiver answers with its header, which says how much of the file it has already; the
// chunks that follow have data and no message, and Done says that the file is complete
// and durable and the message delivered.

// keyHave is the answer's header: how many bytes of the file are here already.
const keyHave = "flotilla-snapshot-have"

// OpenSnapshot opens a stream to the store of the message's ToPeer, offers the snapshot
// on it and returns how many bytes of the file the receiver has. The stream lives until
// ctx ends, and so does its connection.
func (t *Transport) OpenSnapshot(ctx context.Context, m *raft_serverpb.RaftMessage) (snap.SendStream, int64, error) {
	to := m.GetToPeer().GetStoreId()
	addr, err := t.find(ctx, to)
	if err != nil {
		return nil, 0, err
	}
	conn, err := network.Dial(addr, append(t.dialOptions(), t.o.DialOptions...)...)
	if err != nil {
		return nil, 0, errors.Wrapf(err, "dial store %d", to)
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // its error is of no use
	h := header{cluster: t.o.ClusterID, from: t.o.StoreID, to: to, incarnation: t.o.Incarnation}
	stream, err := tikvpb.NewTikvClient(conn).Snapshot(h.outgoing(ctx))
	if err != nil {
		return nil, 0, errors.Wrapf(err, "open a snapshot stream to store %d at %s", to, addr)
	}
	s := snapshotSender{stream}
	have, err := s.offer(m)
	return s, have, err
}

type snapshotSender struct{ stream tikvpb.Tikv_SnapshotClient }

// offer sends the message and waits for the receiver's answer.
func (s snapshotSender) offer(m *raft_serverpb.RaftMessage) (have int64, err error) {
	if err := s.stream.Send(&raft_serverpb.SnapshotChunk{Message: m}); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	answer, err := s.stream.Header()
	if values := answer.Get(keyHave); err == nil && len(values) == 1 {
		return strconv.ParseInt(values[0], 10, 64)
	}
	return 0, s.verdict(errors.New("the receiver did not answer the offer"))
}

// Send implements snap.SendStream.
func (s snapshotSender) Send(chunk []byte) error {
	return s.stream.Send(&raft_serverpb.SnapshotChunk{Data: chunk})
}

// CloseAndRecv implements snap.SendStream.
func (s snapshotSender) CloseAndRecv() error {
	if err := s.stream.CloseSend(); err != nil {
		return err
	}
	return s.verdict(nil)
}

// verdict waits for the receiver's final status. It returns without if that status is OK.
func (s snapshotSender) verdict(without error) error {
	err := s.stream.RecvMsg(&raft_serverpb.Done{})
	switch {
	case err == nil:
		return without
	case isRefusal(status.Code(err)):
		return &snap.Refused{Err: err}
	}
	return err
}

// isRefusal reports whether c is a rejection by the receiver rather than a stream failure.
func isRefusal(c codes.Code) bool {
	switch c {
	case codes.ResourceExhausted, codes.FailedPrecondition, codes.InvalidArgument, codes.PermissionDenied, codes.Unimplemented:
		return true
	}
	return false
}

// SnapshotHandler receives incoming snapshots.
type SnapshotHandler interface {
	// ReceiveSnapshot receives the file of a message. It returns nil once the file is
	// stored and the message delivered.
	ReceiveSnapshot(ctx context.Context, m *raft_serverpb.RaftMessage, stream snap.ReceiveStream) error
}

// Snapshot serves one stream of a snapshot until it ends.
func (r *Receiver) Snapshot(stream tikvpb.Tikv_SnapshotServer) error {
	if r.o.Snapshots == nil {
		return status.Error(codes.Unimplemented, "this store does not accept snapshots")
	}
	ctx, h, leave, err := r.admit(stream.Context())
	if err != nil {
		return err
	}
	defer leave()
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	m := first.GetMessage()
	switch {
	case m == nil || len(first.Data) > 0:
		return status.Error(codes.InvalidArgument, "snapshot stream: the first chunk must have a message and no data")
	case m.GetToPeer().GetStoreId() != r.o.StoreID:
		return status.Errorf(codes.FailedPrecondition, "snapshot stream: %v", &StoreNotMatch{Asked: m.GetToPeer().GetStoreId(), Actual: r.o.StoreID})
	case m.GetFromPeer().GetStoreId() != h.from:
		return status.Errorf(codes.PermissionDenied, "snapshot stream: store %d cannot send messages of store %d", h.from, m.GetFromPeer().GetStoreId())
	}
	if err := r.o.Snapshots.ReceiveSnapshot(ctx, m, snapshotReceiver{stream}); err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return snapshotStatus(err)
	}
	return stream.SendAndClose(&raft_serverpb.Done{})
}

type snapshotReceiver struct{ stream tikvpb.Tikv_SnapshotServer }

// Accept implements snap.ReceiveStream.
func (s snapshotReceiver) Accept(have int64) error {
	return s.stream.SendHeader(metadata.Pairs(keyHave, strconv.FormatInt(have, 10)))
}

// Recv implements snap.ReceiveStream.
func (s snapshotReceiver) Recv() ([]byte, error) {
	chunk, err := s.stream.Recv()
	if err == nil && chunk.Message != nil {
		return nil, status.Error(codes.InvalidArgument, "snapshot stream: only the first chunk may have a message")
	}
	return chunk.GetData(), err
}

// snapshotStatus converts an error to a gRPC status. Errors that a new stream may avoid
// get codes for which isRefusal is false.
func snapshotStatus(err error) error {
	if _, already := status.FromError(err); already {
		return err
	}
	code := codes.FailedPrecondition
	var corrupt *snap.Corrupt
	switch {
	case errors.As(err, new(*snap.Busy)), errors.As(err, new(*snap.NoSpace)), errors.As(err, new(*snap.TooLarge)):
		code = codes.ResourceExhausted
	case errors.As(err, &corrupt) && corrupt.File == snap.ChunkName:
		code = codes.DataLoss
	case errors.Is(err, snap.ErrSuperseded), errors.Is(err, snap.ErrCancelled):
		code = codes.Aborted
	case errors.Is(err, snap.ErrClosed), errors.Is(err, context.Canceled):
		code = codes.Unavailable
	case errors.Is(err, snap.ErrOverdue), errors.Is(err, context.DeadlineExceeded), errors.As(err, new(*snap.Stalled)):
		code = codes.DeadlineExceeded
	}
	return status.Error(code, err.Error())
}
