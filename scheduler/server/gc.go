package server

import (
	"bytes"
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/internal/etcdhistory"
	"github.com/flotillakv/flotilla/scheduler/internal/gcservice"
	"github.com/flotillakv/flotilla/scheduler/locks"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// openGC returns the garbage collector of a term.
func (s *Server) openGC(ctx context.Context, t *term, kv storage.KV) (*gc.Collector, error) {
	ender := &locks.Ender{Cluster: t.cluster, Timestamp: t.timestamp, Credentials: s.dialing, DialOptions: s.host.dialOptions(), Logger: s.log}
	s.locks.Store(ender)
	return gc.Open(ctx, gc.Options{
		CurrentSettings: func() gc.Settings { return s.gcSettings(t) },

		KV: kv, Timestamp: t.timestamp, EndLocks: ender.EndLocks,
		Keyspaces: s.gcKeyspaces, Uncompacted: uncompacted(ender),
		Transactional: func() bool { return t.cluster.Kind() == kind.Transactional },
		Ended:         s.metrics.gcRoundEnded, Env: s.host.Clock, Logger: s.log,
	})
}

// gcKeyspaces returns none while the catalog is unknown, so that no history is shortened.
func (s *Server) gcKeyspaces() (all []gc.Keyspace) {
	keeper := s.keeper()
	if keeper == nil {
		return nil
	}
	x, err := keeper.Index()
	if err != nil {
		return nil
	}

	for i := range x.Keyspaces {
		if k := &x.Keyspaces[i]; k.State == keyspace.Enabled || k.State == keyspace.Disabled {
			h := k.History()
			all = append(all, gc.Keyspace{
				ID: k.ID, Name: k.Name, Prefix: string(k.Prefix),
				Life: h.LifeTime, FollowCompaction: h.FollowCompaction,
			})
		}
	}
	return all
}

// keepsBound implements cluster.Options.KeepsBound.
//
// A merge takes the later of two floors. So the regions of a dropped prefix keyspace stay apart
// while its safe point is ahead, or their neighbours would reject reads within gc.life-time. The
// same holds for recovered regions. The scheduler does not remember their bounds, so no regions merge.
func (t *term) keepsBound(bound []byte) string {
	why := t.catalog.KeepsBound(bound)
	x, err := t.catalog.Index()
	if why != "" || err != nil {
		return why
	}

	if x.Kind == kind.Transactional && t.hasRecoveryFloors() {
		return "a recovery has ended the history of some regions, and garbage collection has not passed it yet"
	}
	for _, prefix := range t.gc.PrefixesAhead() {
		if r := keyspace.PrefixRange(prefix); bytes.Equal(bound, x.Bound(r.Start)) || bytes.Equal(bound, x.Bound(r.End)) {
			return "a dropped keyspace with a shorter history began or ended between them"
		}
	}
	return ""
}

func uncompacted(ender *locks.Ender) func(context.Context, uint32) (uint64, error) {
	return func(ctx context.Context, id uint32) (needed uint64, err error) {
		err = ender.WithClient(ctx, func(ctx context.Context, c *client.Client) error {
			return c.View(ctx, func(tx *client.Tx) (err error) {
				needed, err = etcdhistory.Uncompacted(ctx, tx, id)
				return err
			})
		})
		return needed, err
	}
}

func (s *Server) gcService() *gcservice.Service {
	return &gcservice.Service{
		Index: s.knownCatalog, Header: s.header, Outcome: s.outcome, CallError: callError,
		CallerHost: s.access.CallerHost, FromGateway: s.access.FromGateway,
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

func (h Host) dialOptions() []grpc.DialOption {
	if h.Dial == nil {
		return nil
	}
	return []grpc.DialOption{grpc.WithContextDialer(h.Dial)}
}

// timestamp returns a new timestamp.
func (t *term) timestamp(ctx context.Context) (uint64, error) {
	if t.awaitsTimestampBound() {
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
