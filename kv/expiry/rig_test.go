package expiry

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// store has one region and no Raft. Its time passes only in pass.
type store struct {
	t      *testing.T
	world  *env.Coroutines
	engine engine.Engine
	region *metapb.Region
	ref    region.Ref

	follows, kept  bool
	schedulerAhead time.Duration
	lastTS         uint64
	timestamps     int // that the Expirer has taken

	*Expirer
	stop func()
}

func newStore(t *testing.T, limit int) *store {
	s := &store{t: t, world: env.NewCoroutines(time.Unix(1_800_000_000, 0), 1), stop: func() {}}
	s.engine, s.region = memdb.New(memdb.Options{}), local.WholeRange(1, 1, 1)
	s.ref = region.Ref{Region: 1, Epoch: region.EpochOf(s.region)}
	t.Cleanup(s.world.Close)
	s.restart(limit)
	return s
}

// restart forgets everything but the engine.
func (s *store) restart(limit int) {
	s.stop()
	index, locks := NewIndex(limit), memlock.NewTable(1000)
	require.NoError(s.t, locks.Load(s.engine))
	followed := index.Follow(engine.Follow(s.engine, engine.Lock, locks))

	e := New(Options{
		Index: index, Engine: s.engine, Replicas: s, Env: s.world, Go: s.world.Go, Logger: slog.New(slog.DiscardHandler),
		KV: txn.New(local.New(followed, s.region, 1), txn.Options{Env: s.world, Locks: locks, Deadlines: s}),
		Timestamp: func(context.Context) (uint64, error) {
			s.timestamps++
			return s.timestamp(), nil
		},
		Resolve: func(context.Context, *kvrpcpb.LockInfo, uint64) bool { return false },
		Kept:    s.Kept,
	})
	ctx, cancel := context.WithCancel(s.t.Context())
	s.Expirer, s.stop = e, cancel
	s.world.Go(func() { e.Run(ctx) })
}

func (s *store) Regions() []*metapb.Region       { return []*metapb.Region{s.region} }
func (s *store) RegionFor([]byte) *metapb.Region { return s.region }

func (s *store) Progress(uint64) (region.Progress, bool) {
	return region.Progress{Region: s.region, Leads: !s.follows}, true
}

func (s *store) timestamp() uint64 {
	s.lastTS = max(s.lastTS+2, base.ComposeTS(s.world.Now().Add(s.schedulerAhead).UnixMilli(), 0))
	return s.lastTS
}

func (s *store) run(task func(context.Context) error) {
	s.t.Helper()
	var err error
	require.NoError(s.t, s.world.Run(func() { err = task(s.t.Context()) }))
	require.NoError(s.t, err)
}

func (s *store) pass(d time.Duration) {
	s.run(func(ctx context.Context) error { return s.world.Sleep(ctx, d) })
}

// prewrite puts keys with a time to live, and returns the transaction's start.
func (s *store) prewrite(protocol percolator.Protocol, ttl time.Duration, keys ...string) uint64 {
	p := percolator.Prewrite{Start: s.timestamp(), Primary: []byte(keys[0]), Protocol: protocol, Unchecked: true}
	for _, key := range keys {
		p.Mutations = append(p.Mutations, percolator.Mutation{Key: []byte(key), TTL: uint64(ttl.Milliseconds())})
	}
	s.run(func(ctx context.Context) error {
		_, err := s.o.KV.Prewrite(ctx, s.ref, p)
		return err
	})
	return p.Start
}

func (s *store) put(ttl time.Duration, keys ...string) { s.prewrite(percolator.OnePhase, ttl, keys...) }

func (s *store) keys() map[string]bool {
	present := map[string]bool{}
	s.run(func(ctx context.Context) error {
		pairs, err := s.o.KV.Scan(ctx, s.ref, txn.Read{At: percolator.Newest, ReadCommitted: true}, txn.Scan{Limit: 100_000})
		for _, p := range pairs {
			present[string(p.Key)] = true
		}
		return err
	})
	return present
}

func (s *store) keysRead() int {
	var metric dto.Metric
	require.NoError(s.t, s.metrics.read.Write(&metric))
	return int(metric.GetCounter().GetValue())
}
