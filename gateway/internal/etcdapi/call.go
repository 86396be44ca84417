package etcdapi

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// call is a request or a stream of either transport.
type call struct {
	endpoint *endpoint
	who      caller.Identity
	began    time.Time
	method   *method // nil if it is not known, or not served
	weight   int     // by which the transport multiplies the memory of a response

	admitted    *core.Call
	binding     *binding
	listing     bool // it has the place of a streamed list
	wantedBytes int  // the reservation that failed; the call waits for it and retries

	// reserved is the memory for a stream's next response. Only the goroutine that sends uses it.
	reserved      *core.Message
	reservedBytes int
}

type callKey struct{}

func callOf(ctx context.Context) *call { return ctx.Value(callKey{}).(*call) }

// newCall returns a call, which must be ended, and the context for its handler.
func (e *endpoint) newCall(ctx context.Context, who caller.Identity, weight int) (*call, context.Context) {
	c := &call{endpoint: e, who: who, began: time.Now(), weight: weight}
	return c, context.WithValue(ctx, callKey{}, c)
}

// admit precedes the reading of the request, so that a stranger gets no memory.
func (c *call) admit(ctx context.Context) (err error) {
	service := c.endpoint.server.o.Service
	if c.admitted, err = service.Begin(ctx, c.who, 0); err != nil {
		return err
	}
	service.NoteCaller(c.who)

	if err := c.authorize(ctx, keyspace.Read); err != nil {
		return err
	}
	return c.throttle(ctx)
}

// end releases the call's memory. err has been translated.
func (c *call) end(err error) {
	if c.admitted != nil {
		c.admitted.End()
	}
	c.count(err)

	// Probes and logins are not admitted. Their success would hide that an application is locked out.
	if c.admitted != nil || err != nil {
		c.endpoint.server.o.Service.Count(c.who, c.endpoint.Keyspace, outcomeOf(err))
	}
}

// outcomeOf returns as much of a translated error's code as core.Service.Count needs.
func outcomeOf(err error) string {
	switch status.Code(err) {
	case codes.PermissionDenied:
		return errcode.PermissionDenied
	case codes.Unavailable, codes.Unknown, codes.Internal, codes.ResourceExhausted:
		return errcode.Unavailable
	}
	return "ok"
}

// authorize binds the call to the store of the view that allows it.
func (c *call) authorize(ctx context.Context, right keyspace.Right) error {
	e := c.endpoint
	v := e.view.Load()
	if v.allows(c.who, right) != nil {
		e.server.schedulerPoller.catalog.refresh(ctx) // the keyspace or the grant may be new
		v = e.view.Load()
		if err := v.allows(c.who, right); err != nil {
			return err
		}
	}

	c.binding = v.binding
	return nil
}

// serveUnary runs a unary method. decode fills in its request.
func (c *call) serveUnary(ctx context.Context, decode func(any) error) (any, error) {
	return c.method.unary(c.method.service, ctx, decode, c.intercept)
}

func (c *call) intercept(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	right := c.method.right
	if txn, is := req.(*pb.TxnRequest); is && etcdstore.MayWrite(txn) {
		right = keyspace.Write
	}
	if err := c.authorize(ctx, right); err != nil {
		return nil, err
	}

	if c.method.waits {
		var resp any
		err := c.park(ctx, func(ctx context.Context) (err error) {
			resp, err = handle(ctx, req)
			return err
		})
		return resp, err // a repeated Lock or Campaign finds its own key, so nothing is in doubt
	}

	resp, err := c.handleInTime(ctx, right, req, handle)
	if deletion, is := req.(*pb.DeleteRangeRequest); is && etcdstore.IsTooLarge(err) && c.mayDivide(deletion) {
		return c.deleteInSteps(ctx, deletion)
	}
	return resp, err
}

// handleInTime runs a handler within the gateway's timeout and memory.
func (c *call) handleInTime(ctx context.Context, right keyspace.Right, req any, handle grpc.UnaryHandler) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, c.endpoint.server.o.Service.Timeout())
	defer cancel()
	takesTurns := right == keyspace.Read && !readsOneKey(req)
	ctx = etcdstore.WithHold(ctx, c.holder(ctx, right, takesTurns))
	if takesTurns {
		ctx = etcdstore.WithSpareTurns(ctx, c.admitted.TrySpareTurn)
	}
	defer c.admitted.EndTurn()

	// The size of a response is known only after the read. An attempt that finds no memory or turn
	// has no effect, so the call waits and begins again.
	for {
		resp, err := handle(ctx, req)
		switch {
		case err == nil:
			return resp, nil
		case errors.Is(err, errNoMemory):
			if err := c.admitted.AwaitHold(ctx, c.wantedBytes); err != nil {
				return nil, err
			}
		case errors.Is(err, core.ErrNoTurn):
			if err := c.admitted.AwaitTurn(ctx); err != nil {
				return nil, err
			}
		case right == keyspace.Write:
			return nil, inDoubt(err)
		default:
			return nil, err
		}
	}
}

// readsOneKey reports whether a request is a get. It takes no turn, because it would wait for whole lists.
func readsOneKey(req any) bool {
	r, is := req.(*pb.RangeRequest)
	return is && len(r.RangeEnd) == 0
}

// holder returns the function that accounts for the bytes that the call has read so far. Only a read
// waits there, because a write would delay all others of its keyspace.
func (c *call) holder(ctx context.Context, right keyspace.Right, takesTurns bool) func(total int) error {
	return func(total int) error {
		if limit := c.largestResponse(); total > limit {
			c.admitted.NoteLargeResponse()
			return responseTooLarge(limit)
		}

		if takesTurns {
			if err := c.admitted.TryTurn(total); err != nil {
				return err
			}
		}

		total *= c.weight
		if c.admitted.TryHold(total) || right == keyspace.Read && c.admitted.GrowHold(ctx, total) {
			return nil
		}
		c.wantedBytes = total
		return errNoMemory
	}
}

func (c *call) largestResponse() int { return c.endpoint.server.o.Service.LargestResponse() / c.weight }

// serveStream runs a streaming method on the stream that open returns for its context.
func (c *call) serveStream(ctx context.Context, open func(context.Context) grpc.ServerStream) error {
	if err := c.authorize(ctx, c.method.right); err != nil {
		return err
	}

	return c.park(ctx, func(ctx context.Context) error { return c.method.stream(c.method.service, open(ctx)) })
}

// park runs a call that has no timeout. Its context ends when recheck fails.
func (c *call) park(ctx context.Context, run func(context.Context) error) error {
	e := c.endpoint
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if err := c.admitted.Park(func(cause error) { cancel(tooManyStreams(cause)) }); err != nil {
		return tooManyStreams(err)
	}

	e.mu.Lock()
	e.parked[c] = cancel
	e.mu.Unlock()
	defer func() {
		e.mu.Lock()
		delete(e.parked, c)
		e.mu.Unlock()
	}()

	// A view that was published since authorize has not seen this call.
	if err := c.recheck(); err != nil {
		return err
	}

	err := run(ctx)
	if ctx.Err() != nil && (err != nil || c.method.stream != nil) {
		return context.Cause(ctx)
	}
	return err
}

// recheck returns why a parked call must end, or nil.
func (c *call) recheck() error {
	v := c.endpoint.view.Load()
	switch err := v.allows(c.who, c.method.right); {
	case err == errNoCatalog && c.method.stream == nil && !c.endpoint.stopping.Load():
		return nil // a waiting lock could not delete its key now, and cannot succeed without a scheduler
	case err != nil:
		return err
	case v.binding.keyspaceID != c.binding.keyspaceID:
		return errReplaced
	case v.binding != c.binding || c.endpoint.stopping.Load():
		return rpctypes.ErrGRPCStopped
	}
	return nil
}

func (e *endpoint) recheckParked() {
	e.mu.Lock()
	defer e.mu.Unlock()

	for c, cancel := range e.parked {
		e.server.o.Service.NoteCaller(c.who)
		if err := c.recheck(); err != nil {
			cancel(err)
		}
	}
}
