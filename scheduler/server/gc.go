package server

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/internal/gcservice"
	"github.com/flotillakv/flotilla/scheduler/locks"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// openGC returns the garbage collector of a term.
func (s *Server) openGC(ctx context.Context, t *term, kv storage.KV) (*gc.Collector, error) {
	ender := &locks.Ender{Cluster: t.cluster, Timestamp: t.timestamp, Credentials: s.dialing, DialOptions: s.host.dialOptions(), Logger: s.log}
	s.locks.Store(ender)
	return gc.Open(ctx, gc.Options{
		Settings: s.gcSettings(),
		KV:       kv, Timestamp: t.timestamp, EndLocks: ender.EndLocks,
		Transactional: func() bool { return t.cluster.Kind() == kind.Transactional },
		Ended:         s.metrics.gcRoundEnded, Env: s.host.Clock, Logger: s.log,
	})
}

func (s *Server) gcService() *gcservice.Service {
	return &gcservice.Service{
		Life: s.gcSettings().Life, Index: s.knownCatalog, Header: s.header, Outcome: s.outcome, CallError: callError,
		CallerHost: s.access.CallerHost,
		MovedEarly: s.recordEarlyMove,
		Term: func(h *pdpb.RequestHeader) (*cluster.Cluster, *gc.Collector, error) {
			t, err := s.leading(h)
			if err != nil {
				return nil, nil, err
			}
			return t.cluster, t.gc, nil
		},
	}
}

// recordEarlyMove records at most one event an hour, so that a client which collects garbage often
// cannot push the other events out of the log.
func (s *Server) recordEarlyMove(ctx context.Context, text string) {
	t, now := s.term.Load(), s.env.Now()
	if t == nil {
		return
	}
	last := t.earlyMove.Load()
	if (last == nil || now.Sub(*last) >= time.Hour) && t.earlyMove.CompareAndSwap(last, &now) {
		t.events.Record(ctx, "gc", text)
	}
}

func (s *Server) gcSettings() gc.Settings {
	c := s.config.GC
	return gc.Settings{Enabled: c.Enable, Life: time.Duration(c.LifeTime), Interval: time.Duration(c.RunInterval)}
}

func (h Host) dialOptions() []grpc.DialOption {
	if h.Dial == nil {
		return nil
	}
	return []grpc.DialOption{grpc.WithContextDialer(h.Dial)}
}

// timestamp returns a new timestamp.
func (t *term) timestamp(ctx context.Context) (uint64, error) {
	if t.cluster.AwaitsStores() {
		return 0, errNoStore
	}
	ts, err := t.oracle.Get(ctx, 1)
	return ts.Uint64(), err
}

// collector returns the garbage collector, nil if this member does not lead.
func (s *Server) collector() *gc.Collector {
	if t := s.term.Load(); t != nil && t.valid() {
		return t.gc
	}
	return nil
}

// ender returns the Ender of the term, nil if this member does not lead.
func (s *Server) ender() *locks.Ender {
	if s.collector() == nil {
		return nil
	}
	return s.locks.Load()
}

// RunGC runs a round of garbage collection, and returns the time up to which stores may delete
// from now on.
func (s *Server) RunGC(ctx context.Context) (collectPoint uint64, err error) {
	c := s.collector()
	if c == nil {
		return 0, errNotLeader
	}
	err = c.RunRound(ctx)
	return c.Points().CollectPoint(), err
}
