package server

import (
	"context"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
	"github.com/flotillakv/flotilla/security/guard"
)

// command is all that the server knows about one kind of request. The unary call, the
// BatchCommands stream and the access policy read it.
type command[Q message, A any] struct {
	method  string        // of tikvpb.Tikv
	name    string        // in metrics
	access  guard.Access  // the class of callers
	query   traffic.Query // in heartbeats
	txn     bool          // it is a transactional command, not a raw one
	anyKind bool          // clusters of both kinds serve it
	keyless bool          // it concerns no keys, and so no keyspace
	parks   bool          // it may wait for a lock, and gives its room back before

	// decides means that the command may commit a transaction. Its unknown outcome then fails the
	// call, as if the answer were lost: client-go takes every region error for "no effect".
	decides bool

	// probesLeader means that clients also send the command to find a region's leader.
	probesLeader bool

	// unwrap returns nil for requests of other kinds. The field is nil for a command that streams do
	// not carry.
	unwrap func(*fromClient) Q

	// serve is nil when the command is not offered. belongsTo may then name its feature.
	belongsTo string
	serve     func(ctx context.Context, s *Server, ref region.Ref, req Q) (A, error)

	// forReader replaces serve for a user who may not write. Every command that ends the locks of
	// others needs it.
	forReader func(r reader, ctx context.Context, req Q) (A, error)

	refuse func(refusal) A
	amend  func(Q, A) // if not nil, completes a refusal of a request that was run
	wrap   func(A) *toClient
}

// message is a request of any kind.
type message interface {
	comparable
	GetContext() *kvrpcpb.Context
	Size() int
}

// fromClient and toClient are one command of a stream and its answer.
type (
	fromClient = tikvpb.BatchCommandsRequest_Request
	toClient   = tikvpb.BatchCommandsResponse_Response
)

// anyCommand is a command without its types.
type anyCommand interface {
	policy() (method string, access guard.Access)
	matches(*fromClient) bool
	region(*fromClient) uint64
	answer(context.Context, *Server, *fromClient) *toClient
	refusal(refusal) *toClient
}

// commands are all kinds of requests, filled in by register.
var commands []anyCommand

// register adds a command to the table.
func register[Q message, A any](c *command[Q, A]) *command[Q, A] {
	commands = append(commands, c)
	return c
}

// commandOf returns the command that a request of a stream asks for, nil if this version
// knows none.
func commandOf(r *fromClient) anyCommand {
	for _, c := range commands {
		if c.matches(r) {
			return c
		}
	}
	return nil
}

func (c *command[Q, A]) policy() (method string, access guard.Access) { return c.method, c.access }

func (c *command[Q, A]) matches(r *fromClient) bool {
	var none Q
	return c.unwrap != nil && c.unwrap(r) != none
}

func (c *command[Q, A]) region(r *fromClient) uint64 { return c.unwrap(r).GetContext().GetRegionId() }

// answer serves a request of a stream. There is no status of its own for one command, so
// every error is in the answer.
func (c *command[Q, A]) answer(ctx context.Context, s *Server, r *fromClient) *toClient {
	answer, err := c.run(ctx, s, c.unwrap(r))
	c.endTrace(phase.From(ctx), s, c.unwrap(r), err)
	if err != nil {
		if c.amend != nil {
			return c.wrap(c.amended(c.unwrap(r), s.refuse(ctx, err)))
		}
		return c.refusal(s.refuse(ctx, err))
	}
	return c.wrap(answer)
}

func (c *command[Q, A]) amended(req Q, r refusal) A {
	answer := c.refuse(r)
	if c.amend != nil {
		c.amend(req, answer)
	}
	return answer
}

func (c *command[Q, A]) refusal(r refusal) *toClient {
	if c.decides && r.undetermined() {
		return new(toClient)
	}
	return c.wrap(c.refuse(r))
}

// Serve answers one command of a stream with a response of its kind. A kind that
// this version does not know gets an empty response, which clients take for an error.
func (s *Server) Serve(ctx context.Context, r *fromClient) *toClient {
	if test := r.GetEmpty(); test != nil {
		return s.serveEmpty(ctx, test)
	}
	if c := commandOf(r); c != nil {
		return c.answer(ctx, s, r)
	}
	return new(toClient)
}

// refuseCommand answers one command of a stream with an error in the form of its kind.
func (s *Server) refuseCommand(ctx context.Context, r *fromClient, err error) *toClient {
	if test := r.GetEmpty(); test != nil {
		return empty(test)
	}
	refused := s.refuse(ctx, err)
	if c := commandOf(r); c != nil {
		return c.refusal(refused)
	}
	return new(toClient)
}

// unary serves a unary call.
func unary[Q message, A any](ctx context.Context, s *Server, c *command[Q, A], req Q) (none A, _ error) {
	if c.txn && s.o.Txn == nil {
		return none, status.Errorf(codes.Unimplemented, "method %s is not offered", c.method)
	}
	if err := checkForwarded(ctx); err != nil {
		return none, err
	}
	arrival, bytes, trace := phase.Arrive(), int64(req.Size()), &phase.Trace{Context: ctx}
	if _, health := any(req).(*kvrpcpb.GetHealthFeedbackRequest); !health {
		defer func() { s.metrics.requests.Served(1, arrival.Elapsed()) }()
	}
	room, err := s.load.Enter(ctx, bytes)
	arrival.Admitted()
	trace.Begin(&arrival)
	if err != nil {
		c.endTrace(trace, s, req, err)
		return c.refuse(s.refuse(ctx, err)), nil
	}
	defer s.load.End()
	if c.parks || s.o.Gate.InUse() {
		give := sync.OnceFunc(func() { room.Give(bytes) })
		trace.Context = intake.WithPark(ctx, give)
		defer give()
	} else {
		defer room.Give(bytes)
	}
	answer, err := c.run(trace, s, req)
	c.endTrace(trace, s, req, err)
	if err == nil {
		return answer, nil
	}
	if foreign := (*wrongCluster)(nil); errors.As(err, &foreign) {
		s.metrics.requests.Failed(1)
		return none, status.Error(codes.InvalidArgument, err.Error())
	}
	if ctx.Err() != nil { // the caller has left, or its own deadline is over
		s.metrics.requests.Failed(1)
		return none, status.FromContextError(ctx.Err()).Err()
	}
	refused := s.refuse(ctx, err)
	if c.decides && refused.undetermined() {
		return none, status.Error(codes.Unavailable, err.Error())
	}
	return c.amended(req, refused), nil
}

func (c *command[Q, A]) run(ctx context.Context, s *Server, req Q) (none A, _ error) {
	if c.serve == nil {
		return none, c.notOffered()
	}
	start := time.Now()
	opened, err := s.open(req.GetContext(), c.txn)
	if err == nil && !c.anyKind && !opened.v2 {
		err = s.admit(c.txn)
	}
	if err != nil {
		return none, c.unlessFollower(ctx, s, opened, err)
	}
	ctx, cancel := opened.limit(ctx)
	defer cancel()
	var readerKeys *keyspace.Range
	if !c.keyless {
		seat, err := s.o.Gate.Admit(ctx, req, opened.ref)
		defer seat.Done()
		if err == gate.ErrEmpty {
			return c.nothing(), nil
		} else if err != nil {
			return none, c.unlessFollower(ctx, s, opened, err)
		}
		readerKeys = seat.Reader
	}

	ticket, err := s.checkClaims(ctx, opened.ref, req)
	defer ticket.Done()
	if err != nil {
		return none, err
	}

	var answer A
	if readerKeys != nil {
		answer, err = c.forReader(reader{s, opened.ref, *readerKeys}, ctx, req)
	} else {
		answer, err = c.serve(ctx, s, opened.ref, req)
	}
	if c.txn {
		err = s.o.Gate.CheckLocks(ctx, answer, err)
	}
	s.metrics.duration(c.name).Observe(time.Since(start).Seconds())
	if err == nil {
		s.served(opened.ref, c.query, 1)
	}
	return answer, err
}

func (c *command[Q, A]) notOffered() error {
	if c.belongsTo != "" {
		return &unsupported{what: c.method + ", a command of " + c.belongsTo + ","}
	}
	return &unsupported{what: c.method}
}

// served counts n requests toward the load of their region.
func (s *Server) served(ref region.Ref, q traffic.Query, n int) {
	if s.o.Served != nil && q != traffic.NoQuery && n > 0 {
		s.o.Served(ref.Region, q, n)
	}
}

// admit returns an error if the cluster holds the other kind of data.
func (s *Server) admit(transactional bool) error {
	if s.o.Admit == nil {
		return nil
	}
	return s.o.Admit(transactional)
}
