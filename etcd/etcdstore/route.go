package etcdstore

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/etcd/sequencerpb"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// routeWait is how long a call waits for the connection to a new sequencer.
	routeWait = 250 * time.Millisecond

	// maxMoves is how often a call follows a change of sequencer, before its gateway carries it out.
	maxMoves = 4

	// A forwarded call may read unheldBytes, and twice its own size, before it needs a hold.
	unheldBytes = 8 << 10

	// forwardTimeout applies to a call that has no deadline.
	forwardTimeout = time.Minute
)

// A call that fails with one of these errors has had no effect. They never leave the package.
var (
	errMoved    = errors.New("the keyspace has another sequencer")
	errDeclined = errors.New("the sequencer cannot serve the call")
)

var errNoResult = errors.New("the sequencer has not reported the result")

// origin marks a call that may fail with errMoved. A call without one is carried out by its gateway.
type origin struct {
	forwarded bool
	readLimit int // 0 for none
}

type originKey struct{}

var ownClient = new(origin)

func withOrigin(ctx context.Context, o *origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

func originOfCall(ctx context.Context) *origin {
	o, _ := ctx.Value(originKey{}).(*origin)
	return o
}

// route says where a Store's writes go during a term.
type route struct {
	term     term
	via      *subscription // nil if the Store writes by itself
	replaced chan struct{}
}

func (s *Store) setRoute(t term, via *subscription) {
	if last := s.route.Swap(&route{t, via, make(chan struct{})}); last != nil {
		close(last.replaced)
	}
}

// subscribed reports whether another gateway takes this one's writes, and pushes its entries.
func (s *Store) subscribed() bool { return s.route.Load().via != nil }

// mayWrite reports whether this gateway is the one to evaluate a write on a state.
//
// Only the sequencer evaluates forwarded writes. So a write whose sender has taken over, and has
// reported an unknown outcome, cannot take effect long afterwards.
func (s *Store) mayWrite(st *state, o *origin) bool {
	if o == nil || s.peers == nil || s.sequences(st) {
		return true
	}

	r := s.route.Load()
	return !o.forwarded && r.term == st.term() && r.via == nil
}

// awaitRoute returns the subscription for a call, or nil if the Store itself is to serve it. It
// returns errDeclined if it is still not known whether the sequencer can be reached.
func (s *Store) awaitRoute(ctx context.Context) (*subscription, error) {
	for {
		r, st := s.route.Load(), s.current.Load()
		switch {
		case st == nil || s.sequences(st):
			return nil, nil
		case r.term == st.term() && (r.via == nil || r.via.ctx.Err() == nil):
			return r.via, nil
		}

		select {
		case <-r.replaced:
		case <-time.After(routeWait):
			return nil, errDeclined
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// dispatch lets the sequencer serve a call. If that is not possible, this gateway serves it.
func dispatch[Request proto.Message, T any, Response message[T]](
	ctx context.Context, s *Store, method sequencerpb.Method, req Request,
	serve func(*Store, context.Context, Request) (Response, error),
) (Response, error) {
	if !isRepeatable(method) {
		s.ownWrites.Add(1)
	}

	for moves := 0; s.peers != nil && moves < maxMoves; moves++ {
		var resp Response
		via, err := s.awaitRoute(ctx)
		if via != nil {
			resp = new(T)
			err = via.forward(ctx, method, req, resp)
		} else if err == nil {
			resp, err = serve(s, withOrigin(ctx, ownClient), req)
		}

		switch {
		case err == nil:
			return resp, nil
		case err == errDeclined:
			return serve(s, ctx, req)
		case err != errMoved:
			return nil, err
		}
	}
	return serve(s, ctx, req)
}

// forward sends a request to the sequencer, and fills in the response.
func (sub *subscription) forward(ctx context.Context, method sequencerpb.Method, req, resp proto.Message) error {
	encoded, err := proto.Marshal(req)
	if err != nil || len(encoded) > maxRequestMessage-unheldBytes {
		return errDeclined
	}
	sub.store.totals.forwarded.Add(1)

	call := &sequencerpb.Call{Method: method, Request: encoded}
	hold := holdOf(ctx)
	if hold != nil {
		call.ReadLimit = int64(unheldBytes + 2*len(encoded))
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
			return sub.interpret(ctx, method, result, resp)
		}

		// The margin is for a range that grows meanwhile, such as the queue of a lock.
		if err := hold(int(result.Read)); err != nil {
			return err
		}
		call.ReadLimit = unheldBytes + result.Read + result.Read/4
	}
	return ctx.Err()
}

func (sub *subscription) interpret(
	ctx context.Context, method sequencerpb.Method, result *sequencerpb.Result, resp proto.Message,
) error {
	switch result.Outcome {
	case sequencerpb.Outcome_SUCCEEDED:
		if proto.Unmarshal(result.Response, resp) == nil {
			return nil
		}
	case sequencerpb.Outcome_FAILED:
		if result.Code != uint32(codes.OK) {
			return status.Error(codes.Code(result.Code), result.Message)
		}
	case sequencerpb.Outcome_DECLINED:
		return errDeclined
	case sequencerpb.Outcome_MOVED:
		if _, err := sub.store.Sync(ctx); err != nil {
			return err
		}
		return errMoved
	}

	if isRepeatable(method) {
		return errMoved
	}
	return &client.OutcomeUnknown{Op: "write", Cause: errNoResult}
}
