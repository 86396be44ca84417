package transport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/raftstore/raftframe"
)

// Handler receives incoming messages and owns them. An error means that the message was dropped.
type Handler interface {
	HandleRaftMessage(*raft_serverpb.RaftMessage) error
}

// compactHandler is a Handler that takes compact messages as they are.
type compactHandler interface {
	HandleCompact(*raftframe.Message) error
}

// ReceiverOptions configure a Receiver.
type ReceiverOptions struct {
	StoreID, ClusterID uint64
	Incarnation        uint64 // as in Options
	Handler            Handler
	Snapshots          SnapshotHandler // nil rejects snapshots
	Logger             *slog.Logger
	Metrics            prometheus.Registerer

	// Lost, if set, reports whether a recovery has declared a store lost. It must not block.
	Lost func(store uint64) bool
}

// Receiver serves the streams of other stores.
type Receiver struct {
	o       ReceiverOptions
	metrics *receiverMetrics

	mu      sync.Mutex
	senders map[uint64]*sender
}

// sender holds the open streams of one store, all of one incarnation.
type sender struct {
	incarnation uint64
	streams     map[*context.CancelCauseFunc]struct{}
}

// NewReceiver makes a receiver.
func NewReceiver(o ReceiverOptions) *Receiver {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Receiver{o: o, metrics: newReceiverMetrics(o.Metrics), senders: make(map[uint64]*sender)}
}

// ReceivesFrom reports whether a store has a stream open.
func (r *Receiver) ReceivesFrom(store uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.senders[store] != nil
}

// BatchRaft serves one stream until it ends.
func (r *Receiver) BatchRaft(stream tikvpb.Tikv_BatchRaftServer) error {
	return r.serve(stream, stream.Recv, stream.SendAndClose)
}

// Raft serves the older form with one message at a time.
func (r *Receiver) Raft(stream tikvpb.Tikv_RaftServer) error {
	return r.serve(stream, func() (*tikvpb.BatchRaftMessage, error) {
		m, err := stream.Recv()
		return &tikvpb.BatchRaftMessage{Msgs: []*raft_serverpb.RaftMessage{m}}, err
	}, stream.SendAndClose)
}

// serve runs until the stream ends or is superseded. Receiving blocks, so it has a
// goroutine of its own, which gRPC ends when this function has returned.
func (r *Receiver) serve(stream grpc.ServerStream, receive func() (*tikvpb.BatchRaftMessage, error), done func(*raft_serverpb.Done) error) error {
	ctx, h, leave, err := r.admit(stream.Context())
	if err != nil {
		return err
	}
	defer leave()
	if _, ok := r.o.Handler.(compactHandler); ok {
		if err := offerCompact(stream); err != nil {
			return err
		}
	}

	ended := make(chan error, 1)
	go func() { ended <- r.pump(ctx, h.from, receive) }()
	select {
	case err = <-ended:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if errors.Is(err, io.EOF) {
		return done(&raft_serverpb.Done{})
	}
	return err
}

// admit checks the sender of a stream. The returned context ends when the stream ends
// or is superseded.
func (r *Receiver) admit(ctx context.Context) (_ context.Context, h header, leave func(), err error) {
	if h, err = headerOf(ctx); err != nil {
		return nil, h, nil, err
	}
	if err := h.checkAddressee(r.o.ClusterID, r.o.StoreID, r.o.Incarnation); err != nil {
		r.metrics.refused.Inc()
		return nil, h, nil, err
	}
	if err := r.checkLost(h.from); err != nil {
		return nil, h, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	if err := r.enter(h, &cancel); err != nil {
		cancel(nil)
		r.metrics.refused.Inc()
		return nil, h, nil, err
	}
	return ctx, h, func() {
		r.leave(h, &cancel)
		cancel(nil)
	}, nil
}

func (r *Receiver) pump(ctx context.Context, from uint64, receive func() (*tikvpb.BatchRaftMessage, error)) error {
	general := func(m *raft_serverpb.RaftMessage) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return r.deliver(from, m)
	}
	handler, _ := r.o.Handler.(compactHandler)
	compact := func(m *raftframe.Message) error {
		if handler == nil || ctx.Err() != nil {
			return general(m.Expand())
		}
		r.handled(m.Region, handler.HandleCompact(m))
		return nil
	}
	for {
		frame, err := receive()
		if err == nil {
			err = r.checkLost(from) // the stream may be older than the recovery
		}
		if err == nil {
			err = raftframe.Read(frame, from, r.o.StoreID, general, compact)
		}
		if errors.Is(err, raftframe.ErrMalformed) {
			return status.Errorf(codes.InvalidArgument, "raft stream: %v", err)
		} else if err != nil {
			return err
		}
	}
}

// deliver passes a message to the handler. A message for another store ends the stream,
// so that the sender looks the address up again. So does a message from a store other
// than the stream's.
func (r *Receiver) deliver(from uint64, m *raft_serverpb.RaftMessage) error {
	if to := m.GetToPeer().GetStoreId(); to != r.o.StoreID {
		r.metrics.dropped.Inc()
		return status.Errorf(codes.FailedPrecondition, "raft stream: %v", &StoreNotMatch{Asked: to, Actual: r.o.StoreID})
	}
	if claimed := m.GetFromPeer().GetStoreId(); claimed != from {
		r.metrics.dropped.Inc()
		return status.Errorf(codes.PermissionDenied, "raft stream: store %d cannot send messages of store %d", from, claimed)
	}
	r.handled(m.GetRegionId(), r.o.Handler.HandleRaftMessage(m))
	return nil
}

// handled counts a message, which the handler has dropped unless err is nil.
func (r *Receiver) handled(region uint64, err error) {
	r.metrics.received.Inc()
	if err != nil {
		r.metrics.dropped.Inc()
		r.o.Logger.Debug("raft message dropped", "region", region, "err", err)
	}
}

// enter admits a stream. A later incarnation ends the streams of an earlier one; an
// earlier one is rejected while a later one has a stream. (Otherwise it is admitted:
// the store's clock may have been set back between two starts.)
func (r *Receiver) enter(h header, cancel *context.CancelCauseFunc) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.senders[h.from]
	if s != nil && h.incarnation < s.incarnation {
		return status.Errorf(codes.FailedPrecondition, "raft stream: store %d is already connected from a process that started later", h.from)
	}
	if s == nil || h.incarnation > s.incarnation {
		if s != nil {
			for end := range s.streams {
				(*end)(status.Errorf(codes.Aborted, "raft stream: store %d has connected from a process that started later", h.from))
			}
		}
		s = &sender{incarnation: h.incarnation, streams: make(map[*context.CancelCauseFunc]struct{})}
		r.senders[h.from] = s
	}
	s.streams[cancel] = struct{}{}
	return nil
}

func (r *Receiver) leave(h header, cancel *context.CancelCauseFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.senders[h.from]
	if s == nil || s.incarnation != h.incarnation {
		return
	}
	delete(s.streams, cancel)
	if len(s.streams) == 0 {
		delete(r.senders, h.from)
	}
}
