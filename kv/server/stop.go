package server

import (
	"context"
	"time"

	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// stopGrace is how long Stop waits for a client that keeps an idle stream open or does not read,
// and then for cancelled requests.
const stopGrace = time.Second

// Drain tells clients to go elsewhere, refuses new requests, and returns when
// every request that was taken has been answered and every BatchCommands stream
// has sent its answers and ended, or with ctx's error. No view of the backend is
// open then. The streams of other stores go on: writes need them.
func (s *Server) Drain(ctx context.Context) error {
	s.drainOnce.Do(func() {
		s.health.serving.Shutdown()
		s.load.Stop()
		if s.o.Txn != nil {
			s.o.Txn.Waits().Close(&region.Stopping{Store: s.o.StoreID})
		}
		close(s.drain)
	})
	return s.untilIdle(ctx)
}

// Stop stops g, which this server is registered with. It ends the streams of other stores at
// once and the rest gracefully, so that gRPC sends its buffered answers. When ctx ends, or after
// stopGrace, it cancels the remaining calls.
//
// After Stop no request uses the backend. An error means that some still do, and that the caller
// must not close the backend.
// REQUIRES: Drain has been called.
func (s *Server) Stop(ctx context.Context, g *grpc.Server) error {
	s.endPeerStreams(status.Error(codes.Unavailable, "the store is stopping"))
	polite, gone := context.WithTimeout(ctx, stopGrace)
	s.env.Go(func() { // for as long as there are handlers
		defer gone()
		g.GracefulStop()
	})
	<-polite.Done()
	g.Stop()

	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopGrace)
	defer cancel()
	if s.untilIdle(last) != nil {
		return errors.Errorf("%d requests still run after the server stopped, with %d tasks", s.load.Open(), s.workers.Busy())
	}
	return nil
}

func (s *Server) untilIdle(ctx context.Context) error {
	// In this order: the task of an answered request may still be ending.
	for s.load.Open() > 0 || s.workers.Busy() > 0 || s.o.Txn != nil && s.o.Txn.Waits().Busy() {
		if err := s.env.Sleep(ctx, time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}
