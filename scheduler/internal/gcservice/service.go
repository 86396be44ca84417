package gcservice

import (
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// Service is the part of pdpb.PD that concerns garbage collection.
type Service struct {
	pdpb.UnimplementedPDServer

	Index func() *keyspace.Index // nil while the catalog is unknown

	CallerHost  func(context.Context) string // from which a call came
	FromGateway func(context.Context) bool

	// Term checks a request's header, and fails unless this member leads.
	Term func(*pdpb.RequestHeader) (*cluster.Cluster, *gc.Collector, error)

	// MovedEarly receives the text of an event when a client has moved the safe point past
	// gc.life-time.
	MovedEarly func(ctx context.Context, text string)

	Header    func() *pdpb.ResponseHeader
	Outcome   func(error) (*pdpb.ResponseHeader, error) // puts an error into the header, if PD does
	CallError func(error) error                         // makes it the error of the whole call
}

// change changes the state of garbage collection for a call.
func (s *Service) change(ctx context.Context, h *pdpb.RequestHeader, step func(request) error) error {
	model, c, err := s.Term(h)
	if err != nil {
		return err
	}
	if !model.Bootstrapped() {
		return cluster.ErrNotBootstrapped
	}
	return s.changeWith(ctx, c, step)
}

func (s *Service) changeWith(ctx context.Context, c *gc.Collector, step func(request) error) error {
	var event string
	_, err := c.Change(ctx, func(state *safepoint.State, now uint64) error {
		r := request{state: state, now: now, life: c.Settings().Life, index: s.Index(), who: caller.From(ctx), host: s.CallerHost(ctx)}
		r.gateway = s.FromGateway(ctx)
		old := state.Txn
		err := step(r)
		event = r.earlyMove(old)
		return err
	})
	if err == nil && event != "" {
		s.MovedEarly(ctx, event)
	}

	if errors.As(err, new(*keyspace.Refusal)) {
		return caller.Status(err)
	}
	return err
}
