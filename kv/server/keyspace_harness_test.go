package server_test

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/security/authority"
)

// shared is a store with TLS whose regions are cut at the bounds of a catalog. It is its own backend
// and catalog.
type shared struct {
	*rig
	options server.Options
	engine  engine.Engine
	regions []*metapb.Region // by id, from 1
	parts   []*local.Backend
	index   atomic.Pointer[keyspace.Index]
	certs   authority.Dir
	effects atomic.Int64 // writes, splits and destroyed ranges
	reads   atomic.Int64
}

func (s *shared) Index() *keyspace.Index                     { return s.index.Load() }
func (*shared) Await(ctx context.Context, _ *keyspace.Index) { <-ctx.Done() }

func (s *shared) OnLead(f func(region, term uint64)) {
	for _, b := range s.parts {
		b.OnLead(f)
	}
}

func (s *shared) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	s.reads.Add(1)
	return s.parts[ref.Region-1].Snapshot(ctx, ref, o)
}

func (s *shared) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	s.effects.Add(1)
	return s.parts[ref.Region-1].Write(ctx, ref, w)
}

func (s *shared) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	s.effects.Add(1)
	s.parts[ref.Region-1].Submit(ref, w, done)
}

func startShared(t *testing.T, c *keyspace.Catalog) *shared {
	require.NoError(t, c.Validate())
	s := &shared{engine: memdb.New(memdb.Options{}), certs: authority.Dir(t.TempDir())}
	t.Cleanup(func() { require.NoError(t, s.engine.Close()) })
	s.index.Store(keyspace.NewIndex(c))
	bounds := slices.Concat([][]byte{nil}, s.Index().Bounds(), [][]byte{nil})
	for id := 1; id < len(bounds); id++ {
		r := local.WholeRange(uint64(id), peerID, storeID)
		r.StartKey, r.EndKey = bounds[id-1], bounds[id]
		s.regions, s.parts = append(s.regions, r), append(s.parts, local.New(s.engine, r, storeID))
	}
	require.NoError(t, s.certs.Init(nil, time.Hour))
	tls := s.certs.Config("store")
	creds, err := tls.Credentials(slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	s.rig = start(t, func(o *server.Options) {
		o.Raw, o.RawV2 = raw.New(s, raw.Options{}), raw.New(s, raw.Options{Encoded: true})
		o.Txn = txn.New(s, txn.Options{Locks: memlock.NewTable(0)})
		o.Gate = gate.New(gate.Options{
			Catalog: s, TLS: &tls, Backend: s, Undecided: func() bool { return false },
			Values: gate.Values{Raw: o.Raw, RawV2: o.RawV2, Txn: o.Txn},
			Region: func(id uint64) *metapb.Region { return s.regions[id-1] },
		})
		o.Admit = func(transactional bool) error {
			if transactional != (c.Kind == kind.Transactional) {
				return &request.WrongKind{Transactional: !transactional}
			}
			return nil
		}
		o.Destroy = func(context.Context, kvrpcpb.APIVersion, []byte, []byte) error { s.effects.Add(1); return nil }
		o.Split = func(context.Context, region.Ref, [][]byte, bool) ([]*metapb.Region, error) {
			s.effects.Add(1)
			return nil, nil
		}
		s.options = *o
	}, grpc.Creds(creds))
	return s
}

// as connects with the certificate of a user, or that of the administrator.
func (s *shared) as(t *testing.T, user string) *rig {
	if _, err := s.certs.Certificate(user); err != nil {
		require.NoError(t, s.certs.Add(user, authority.Client, nil, time.Hour/2))
	}
	tls := s.certs.Config(user)
	creds, err := tls.Credentials(slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	conn, err := grpc.NewClient(s.addr, grpc.WithTransportCredentials(creds), grpc.WithDefaultCallOptions(codec.CallOption()))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, conn.Close()) })
	return &rig{TikvClient: tikvpb.NewTikvClient(conn)}
}

func (s *shared) change(f func(*keyspace.Catalog)) {
	c := s.Index().Clone()
	f(c)
	s.index.Store(keyspace.NewIndex(c))
}

// contextOf addresses the region of a key.
func (s *shared) contextOf(key []byte, v kvrpcpb.APIVersion) *kvrpcpb.Context {
	c, bound := kctx(), s.Index().Bound(key)
	c.RegionId = uint64(slices.IndexFunc(s.regions, func(r *metapb.Region) bool { return region.Contains(r, bound) }) + 1)
	c.ApiVersion = v
	return c
}

type storedRow struct {
	cf  engine.CF
	key string
}

func (s *shared) rows(t *testing.T) map[storedRow]string {
	view, all := s.engine.Snapshot(), map[storedRow]string{}
	defer view.Close()
	for _, cf := range []engine.CF{engine.Raw, engine.Default, engine.Lock, engine.Write} {
		it := view.Iterator(cf, engine.IterOptions{})
		for ok := it.First(); ok; ok = it.Next() {
			value, err := it.Value()
			require.NoError(t, err)
			all[storedRow{cf, string(it.Key())}] = string(value)
		}
		require.NoError(t, it.Close())
	}
	return all
}

// restore brings back earlier rows, and returns the keys that had changed.
func (s *shared) restore(t *testing.T, before map[storedRow]string) (changed []string) {
	now, undo := s.rows(t), new(engine.Batch)
	for row := range now {
		if _, was := before[row]; !was {
			undo.Delete(row.cf, []byte(row.key))
			changed = append(changed, row.key)
		}
	}
	for row, value := range before {
		if now[row] != value {
			undo.Put(row.cf, []byte(row.key), []byte(value))
			changed = append(changed, row.key)
		}
	}
	_, err := s.engine.Write(undo)
	require.NoError(t, err)
	return changed
}
