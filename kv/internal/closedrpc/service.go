package closedrpc

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/kv/txn"
)

// Service is the service of closed.proto on one store.
type Service struct {
	closedpb.UnimplementedClosedTimeServer

	ID  storeconn.Identity
	Txn *txn.KV // if it is nil or has no closed times, the methods answer Unimplemented

	// Admit returns an error if the cluster holds the other kind of data.
	Admit func(transactional bool) error

	// Load counts the questions that may wait. They use the engine, so a store that stops waits for them.
	Load *intake.Load

	// Stopping ends the streams of other stores when it is closed. May be nil.
	Stopping <-chan struct{}
}

// Pull is served in a raw cluster too, whose watches need closed times.
func (s *Service) Pull(ctx context.Context, req *closedpb.PullRequest) (*closedpb.PullResponse, error) {
	if err := s.check(req.Target); err != nil {
		return nil, err
	}

	response, err := s.Txn.Closed().Pull(ctx, req)
	return response, statusOf(err)
}

// Ask implements closedpb.ClosedTimeServer.
func (s *Service) Ask(ctx context.Context, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	if err := s.checkTransactional(req.Target); err != nil {
		return nil, err
	}
	if req.Wait {
		if err := s.Load.Begin(); err != nil {
			return nil, statusOf(err)
		}
		defer s.Load.End()
	}

	response, err := s.Txn.Closed().Ask(ctx, req)
	return response, statusOf(err)
}

// AskInTurn serves a stream until it fails or the store stops. Only the handler's return interrupts
// Recv, so another goroutine does the work.
func (s *Service) AskInTurn(stream closedpb.ClosedTime_AskInTurnServer) error {
	ended := make(chan error, 1)
	go func() { ended <- s.answerAll(stream) }()
	select {
	case err := <-ended:
		return err
	case <-s.Stopping:
		return status.Error(codes.Unavailable, "the store is stopping")
	}
}

func (s *Service) answerAll(stream closedpb.ClosedTime_AskInTurnServer) error {
	for {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		response, err := s.Ask(stream.Context(), req)
		if err != nil {
			return err
		}
		if err := stream.Send(response); err != nil {
			return err
		}
	}
}

// catchUpTimeout bounds the wait for closed times. The scheduler waits a second for the response.
const catchUpTimeout = 700 * time.Millisecond

// GetResolved implements closedpb.ClosedTimeServer.
func (s *Service) GetResolved(ctx context.Context, req *closedpb.ResolvedRequest) (*closedpb.ResolvedResponse, error) {
	if err := s.checkTransactional(req.Target); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	s.Txn.Closed().CatchUp(ctx)

	resolved, found := s.Txn.ResolvedTime()
	return &closedpb.ResolvedResponse{Time: resolved, Empty: !found}, nil
}

// check rejects a request unless it is meant for this store, and the store has closed times.
func (s *Service) check(t *closedpb.Target) error {
	if err := s.ID.Check(t.GetClusterId(), t.GetStoreId()); err != nil {
		return err
	}
	if s.Txn == nil || s.Txn.Closed() == nil {
		return status.Error(codes.Unimplemented, "closed times are not offered")
	}
	return nil
}

// checkTransactional is like check, but also rejects the request in a raw cluster.
func (s *Service) checkTransactional(t *closedpb.Target) error {
	if err := s.check(t); err != nil {
		return err
	}
	return statusOf(s.Admit(true))
}

// statusOf gives an error a gRPC code after which the caller keeps its connection.
func statusOf(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, closedtime.ErrInvalid):
		return status.Error(codes.InvalidArgument, err.Error())
	default:
		return status.Error(codes.Aborted, err.Error())
	}
}
