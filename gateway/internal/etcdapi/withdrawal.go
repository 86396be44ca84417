package etcdapi

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// withdrawal keeps clients away from an endpoint that cannot serve, while other gateways may be able
// to. etcd's Go client spreads its calls over all its connections and never repeats a write, so errors
// alone would not move it. The endpoint therefore has no connections of gRPC meanwhile, and rejects
// the calls that come over HTTP. Its probes and metrics are served all the time.
//
// An endpoint begins withdrawn.
type withdrawal struct {
	reason  atomic.Pointer[error] // nil while the endpoint serves
	due     wakeup                // asks for a new decision
	started chan struct{}         // closed when the endpoint first serves
}

func newWithdrawal() *withdrawal {
	w := &withdrawal{due: newWakeup(), started: make(chan struct{})}
	w.reason.Store(&errStarting)
	return w
}

// SetCutOff says whether the gateway lacks links to the cluster that other gateways may have. That is
// assumed until the first call.
func (s *Server) SetCutOff(cutOff bool) {
	s.linked.Store(!cutOff)
	s.reconsiderWithdrawals()
}

func (s *Server) reconsiderWithdrawals() {
	for _, e := range s.endpoints() {
		e.withdrawal.due.signal()
	}
}

// followWithdrawal suspends and resumes the port, until ctx ends or the endpoint stops.
func (e *endpoint) followWithdrawal(ctx context.Context) {
	w := e.withdrawal
	start := sync.OnceFunc(func() { close(w.started) })

	// Before its first call, the endpoint must know whether the cluster has raised the limits.
	learnLimits := sync.OnceFunc(func() { e.server.schedulerPoller.limits.refresh(ctx) })

	for await(ctx, w.due) && !e.stopping.Load() {
		cause := e.causeToWithdraw(ctx)
		if e.stopping.Load() {
			return // its calls may finish
		}

		if cause == nil {
			learnLimits()
			w.reason.Store(nil)
			e.Port.Resume()
			start()
			continue
		}

		reason := status.Errorf(codes.Unavailable, "%s; this gateway cannot serve the keyspace now: use another",
			status.Convert(cause).Message())
		if w.reason.Swap(&reason) == nil {
			e.log.Warn("etcd endpoint has lost the cluster, and sends its clients to other gateways", "why", cause)
			e.Port.Suspend()
			e.endStreams(reason)
		}
	}
}

// causeToWithdraw returns nil unless another gateway may do better. An error that all gateways would
// return, as for a keyspace that does not exist, tells a client more than a closed connection.
func (e *endpoint) causeToWithdraw(ctx context.Context) error {
	err := e.view.Load().err
	switch {
	case err == errStarting:
		return err
	case e.server.linked.Load(), len(e.members.addrs()) == 1:
		return nil
	case err == nil:
		err = e.checkHealth(ctx) // the broken link may be one that this keyspace does not need
	}

	if status.Code(err) != codes.Unavailable || e.server.linked.Load() {
		return nil
	}
	return err
}

// endStreams lets the watches and renewals that came over HTTP resume on another gateway.
func (e *endpoint) endStreams(reason error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for c, cancel := range e.parked {
		if c.method.stream != nil && c.method != e.methods[healthpb.Health_Watch_FullMethodName] {
			cancel(reason)
		}
	}
}

// check returns nil if a call that has come over HTTP may be served. It waits briefly for an endpoint
// that is starting.
func (w *withdrawal) check(ctx context.Context) error {
	if w.reason.Load() != nil {
		select {
		case <-w.started:
		case <-ctx.Done():
		case <-time.After(healthTimeout):
		}
	}

	if reason := w.reason.Load(); reason != nil {
		return *reason
	}
	return nil
}
