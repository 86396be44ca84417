package feedrpc

import (
	"cmp"
	"context"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

const (
	// firstRequestTimeout is how long a stream may count against the limits without watching
	// anything.
	firstRequestTimeout = 10 * time.Second

	// chargedBytes is the size from which a response counts as a request against a quota.
	chargedBytes = 32 << 10
)

var errNoRequest = statusErrorf(codes.InvalidArgument, "the stream has no request: send a WatchRequest within %v", firstRequestTimeout)

// stream is one call of Watch.
type stream struct {
	*Service
	rpc grpc.ServerStream
	who keyspace.Caller

	// The first request sets these two.
	rights        gate.Watch
	transactional bool // the kind of cluster that the watch needs

	encoder   *encoder
	responded bool
}

// serve returns the reason why the stream has ended. Only the handler's return interrupts a read,
// so another goroutine receives the requests.
func (s *stream) serve() error {
	// gRPC would queue a compressed copy, and free the buffer at once.
	if err := grpc.SetSendCompressor(s.rpc.Context(), encoding.Identity); err != nil {
		return err
	}

	ctx, end := context.WithCancelCause(s.rpc.Context())
	defer context.AfterFunc(s.running, func() { end(errStopping) })()

	end(s.run(ctx, end))
	if call := s.rpc.Context(); call.Err() != nil {
		return endedByClient(call)
	}
	return context.Cause(ctx)
}

func (s *stream) run(ctx context.Context, end context.CancelCauseFunc) error {
	wire := wireOf(s.rpc)
	next := func() (*feedpb.WatchRequest, error) { return readRequest(wire) }
	first, err := awaitFirst(ctx, next)
	if err != nil {
		return err
	}
	if err := s.admitFirst(ctx, first); err != nil {
		return err
	}

	w, err := s.feed.Open(feed.Watcher{
		Raw: first.Raw, Encoded: first.ApiV2, User: s.who.User, ClockTime: first.ClockTime,
		Admit: s.admitRegion, Hidden: s.rights.Hidden,
	})
	if err != nil {
		return err
	}
	if err := w.Add(first); err != nil {
		end(err) // Run still has to release the watch
	}

	go func() {
		if err := s.receive(ctx, w, next); err != io.EOF {
			end(err)
		}
	}()
	err = w.Run(ctx, func(r *feedpb.WatchResponse) error { return s.send(ctx, r) })
	return cmp.Or(s.checkKind(), err)
}

// awaitFirst calls next in a goroutine, and waits for it for a limited time.
func awaitFirst(ctx context.Context, next func() (*feedpb.WatchRequest, error)) (*feedpb.WatchRequest, error) {
	var first *feedpb.WatchRequest
	done := make(chan error, 1)
	go func() {
		var err error
		first, err = next()
		done <- err
	}()
	select {
	case err := <-done:
		if err != io.EOF {
			return first, err
		}
	case <-time.After(firstRequestTimeout):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return nil, errNoRequest
}

// receive adds the further requests to a watch. It returns io.EOF after the last one.
func (s *stream) receive(ctx context.Context, w *feed.Watch, next func() (*feedpb.WatchRequest, error)) error {
	for {
		req, err := next()
		if err != nil {
			return err
		}
		if err := s.admit(ctx, req); err != nil {
			return err
		}
		if err := w.Add(req); err != nil {
			return err
		}
	}
}

func (s *stream) send(ctx context.Context, r *feedpb.WatchResponse) error {
	if err := s.checkKind(); err != nil {
		return err
	}
	if !s.responded {
		r.ClusterId = s.o.ClusterID
		s.responded = true
	}

	read := boundsOf(r.Slices)
	bytes, err := s.write(r)
	if err != nil || bytes < chargedBytes {
		return err
	}
	return s.charge(ctx, read)
}

// write returns when gRPC no longer holds the response, or the store stops. SendMsg does not block,
// because gRPC has nothing else of this stream.
func (s *stream) write(r *feedpb.WatchResponse) (bytes int, _ error) {
	message, err := s.encoder.encode(r)
	if err != nil {
		return 0, err
	}
	bytes = message.Len()

	call := s.rpc.Context()
	dropped := make(chan struct{})
	remove := s.outbox.add(bytes, time.Now(), func() { close(dropped) })
	defer remove()
	if err := s.rpc.SendMsg(message); err != nil {
		return 0, err
	}

	select {
	case <-s.encoder.written:
		return bytes, nil
	case <-s.running.Done():
		return 0, errStopping
	case <-call.Done():
	case <-dropped:
		s.disconnected.Inc()
		addr := disconnect(call)
		s.o.Logger.Warn("a watcher does not read while memory is short, closing its connection", "client", addr, "user", s.who.User)
	}
	return 0, io.ErrClosedPipe
}
