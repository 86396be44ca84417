package etcdstore

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// A forwarded call may read unheldBytes, and twice its own size, before it needs a hold.
	unheldBytes = 8 << 10

	// forwardTimeout applies to a call that has no deadline.
	forwardTimeout = time.Minute

	usualPatience = 15 * time.Second
)

// A call that fails with one of these errors has had no effect. They never leave the package.
var (
	errMoved    = errors.New("the store does not lead the keyspace's journal")
	errDeclined = errors.New("the sequencer cannot serve the call now")
)

var errNoResult = errors.New("the sequencer has not reported the result")

// route says where a Store's writes go. If no field is set, they wait for the next route.
type route struct {
	local    *localSubscription
	remote   *subscription
	byItself bool

	replaced chan struct{}
}

func (s *Store) setRoute(r route) {
	r.replaced = make(chan struct{})
	if last := s.route.Swap(&r); last != nil {
		close(last.replaced)
	}
}

// subscribed reports whether a sequencer takes the Store's writes, and pushes its entries.
func (s *Store) subscribed() bool {
	r := s.route.Load()
	return r.local != nil || r.remote != nil
}

// writesItself reports whether the Store commits entries, and so also folds, trims and ends leases.
func (s *Store) writesItself() bool { return s.route.Load().byItself }

// dispatch lets the sequencer serve a call. It repeats the call as long as that has had no effect.
func dispatch[Request proto.Message, T any, Response message[T]](
	ctx context.Context, s *Store, method sequencerpb.Method, req Request,
	serve func(*Store, context.Context, Request) (Response, error),
) (Response, error) {
	var giveUp time.Time
	pauses := backoff.Backoff{First: waitingInterval, Max: 2 * failurePause}

	for {
		var resp Response
		r, err := s.route.Load(), errMoved
		switch {
		case r.byItself:
			return serve(s, ctx, req)
		case r.local != nil:
			s.totals.forwarded.Add(1)
			resp, err = serve(r.local.sequencer, ctx, req)
		case r.remote != nil:
			resp = new(T)
			err = r.remote.forward(ctx, method, req, resp)
		}

		switch {
		case err == nil:
			return resp, nil
		case !mayRepeat(method, err):
			return nil, err
		case giveUp.IsZero():
			giveUp = time.Now().Add(s.patience)
		case time.Now().After(giveUp):
			return nil, errNoSequencer
		}

		if err := s.awaitRoute(ctx, r, pauses.Next()); err != nil {
			return nil, err
		}
	}
}

// mayRepeat reports whether a call can be made again after an error, and may then succeed.
func mayRepeat(method sequencerpb.Method, err error) bool {
	if client.IsOutcomeUnknown(err) {
		return isRepeatable(method)
	}
	return err == errDeclined || hasMoved(err)
}

// hasMoved reports whether an error without an unknown outcome comes from a former sequencer.
func hasMoved(err error) bool { return errors.Is(err, errMoved) || errors.Is(err, client.ErrClosed) }

// awaitRoute returns when a route is replaced, or after a pause. It fails if rounds fail, because
// their error says why there is no sequencer.
func (s *Store) awaitRoute(ctx context.Context, last *route, pause time.Duration) error {
	if s.Head().Err != nil {
		if _, err := s.joinRound().wait(ctx); err != nil {
			return err
		}
	}

	select {
	case <-last.replaced:
	case <-time.After(pause):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// forward sends a request to the sequencer, and fills in the response.
func (sub *subscription) forward(ctx context.Context, method sequencerpb.Method, req, resp proto.Message) error {
	size := proto.Size(req)
	if size > maxRequestMessage-unheldBytes {
		return errWriteTooLarge
	}
	req, compressed := sub.store.withBlocksAsValues(req)
	encoded, err := proto.Marshal(req)
	if err != nil {
		return err
	}
	sub.store.totals.forwarded.Add(1)

	call := &sequencerpb.Call{Method: method, Request: encoded, CompressedPuts: compressed}
	hold := holdOf(ctx)
	if hold != nil {
		call.ReadLimit = int64(unheldBytes + 2*size)
	}

	for ctx.Err() == nil {
		call.TimeoutMillis = forwardTimeout.Milliseconds()
		if deadline, has := ctx.Deadline(); has {
			call.TimeoutMillis = time.Until(deadline).Milliseconds() + 1
		}

		result, err := sub.call(ctx, call)
		if err != nil {
			return err
		}
		if result.Outcome != sequencerpb.Outcome_OVER_LIMIT || hold == nil {
			return interpret(result, resp)
		}

		// The margin is for a range that grows meanwhile, such as the queue of a lock.
		if err := hold(int(result.Read)); err != nil {
			return err
		}
		call.ReadLimit = unheldBytes + result.Read + result.Read/4
	}
	return ctx.Err()
}

// interpret is the inverse of resultOf.
func interpret(result *sequencerpb.Result, resp proto.Message) error {
	switch result.Outcome {
	case sequencerpb.Outcome_SUCCEEDED:
		if proto.Unmarshal(result.Response, resp) == nil {
			return nil
		}
	case sequencerpb.Outcome_FAILED:
		if result.Code != uint32(codes.OK) {
			return status.Error(codes.Code(result.Code), result.Message)
		}
		return errcode.New(errcode.FromServer(result.ErrorCode), result.Message)
	case sequencerpb.Outcome_DECLINED:
		return errDeclined
	case sequencerpb.Outcome_MOVED:
		return errMoved
	}
	return &client.OutcomeUnknown{Op: "write", Cause: errNoResult}
}
