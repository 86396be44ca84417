package txn_test

import (
	"bytes"
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// store is a backend of several regions over one engine, whose table of locks follows all
// writes, as on a real store.
type store struct {
	engine  engine.Engine
	locks   *memlock.Table
	regions []*metapb.Region // in the order of their keys
	local   map[uint64]*local.Backend

	hold bool     // writes are proposed, and applied when the test calls held
	held []func() // in the order of the proposals

	failing int   // the call of the backend that fails, counted from now on; 0: none
	failure error // its answer

	mostRows int // of one write; 0: any number
}

func newStore(t require.TestingT, limit int) *store {
	s := &store{engine: memdb.New(memdb.Options{}), locks: memlock.NewTable(limit), local: map[uint64]*local.Backend{}}
	require.NoError(t, s.locks.Load(s.engine))
	s.add(local.WholeRange(1, 2, 3))
	return s
}

func (s *store) kv() *txn.KV { return txn.New(s, txn.Options{Locks: s.locks}) }

func (s *store) add(r *metapb.Region) {
	s.regions = append(s.regions, r)
	s.local[r.Id] = local.New(s.engine, r, 3)
}

// split lets a new region begin at a user key. It does nothing where one begins already.
func (s *store) split(key []byte) {
	at := mvcc.EncodeKey(key)
	for i, r := range s.regions {
		if !region.Contains(r, at) || bytes.Equal(r.StartKey, at) {
			continue
		}
		version := r.RegionEpoch.Version + 1
		left, right := local.WholeRange(r.Id, 2, 3), local.WholeRange(uint64(len(s.local)+1), 2, 3)
		left.StartKey, left.EndKey, left.RegionEpoch.Version = r.StartKey, at, version
		right.StartKey, right.EndKey, right.RegionEpoch.Version = at, r.EndKey, version
		s.regions[i] = left
		s.local[r.Id].Change(left, version)
		s.add(right)
		view, _ := s.local[r.Id].Snapshot(context.Background(), refOf(left), backend.Read{})
		defer view.Close()
		_ = s.local[right.Id].Write(context.Background(), refOf(right), &backend.Write{Floor: view.Floor()}) // in memory, with the right epoch
		return
	}
}

// merge joins the region that begins at a user key with the one before it, and returns the result
// and its floor. It returns nil where no region begins.
func (s *store) merge(key []byte) (merged *metapb.Region, floor uint64) {
	at := mvcc.EncodeKey(key)
	l := slices.IndexFunc(s.regions, func(r *metapb.Region) bool { return bytes.Equal(r.EndKey, at) })
	r := slices.IndexFunc(s.regions, func(r *metapb.Region) bool { return bytes.Equal(r.StartKey, at) })
	if r < 0 {
		return nil, 0
	}
	left, right := s.regions[l], s.regions[r]
	for _, part := range []*metapb.Region{left, right} {
		view, _ := s.local[part.Id].Snapshot(context.Background(), refOf(part), backend.Read{})
		floor = max(floor, view.Floor())
		view.Close()
	}
	merged = local.WholeRange(left.Id, 2, 3)
	merged.StartKey, merged.EndKey = left.StartKey, right.EndKey
	merged.RegionEpoch.Version = max(left.RegionEpoch.Version, right.RegionEpoch.Version) + 1
	s.local[left.Id].Change(merged, merged.RegionEpoch.Version)
	_ = s.local[left.Id].Write(context.Background(), refOf(merged), &backend.Write{Floor: floor}) // as in split
	s.regions[l] = merged
	s.regions = slices.Delete(s.regions, r, r+1)
	return merged, floor
}

func refOf(r *metapb.Region) region.Ref { return region.Ref{Region: r.Id, Epoch: region.EpochOf(r)} }

// each calls f for every region that has some of the keys, as a client does.
func (s *store) each(keys [][]byte, f func(ref region.Ref, keys [][]byte)) {
	for _, r := range slices.Clone(s.regions) {
		var mine [][]byte
		for _, key := range keys {
			if region.Contains(r, mvcc.EncodeKey(key)) {
				mine = append(mine, key)
			}
		}
		if len(mine) > 0 {
			f(refOf(r), mine)
		}
	}
}

// only returns the part of a prewrite that is about some keys.
func only(p percolator.Prewrite, keys [][]byte) percolator.Prewrite {
	p.Mutations = slices.DeleteFunc(slices.Clone(p.Mutations), func(u percolator.Mutation) bool {
		return !slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, u.Key) })
	})
	return p
}

func keysOf(p percolator.Prewrite) (keys [][]byte) {
	for _, u := range p.Mutations {
		keys = append(keys, u.Key)
	}
	return keys
}

// one returns the region of a key.
func (s *store) one(key []byte) (ref region.Ref) {
	s.each([][]byte{key}, func(r region.Ref, _ [][]byte) { ref = r })
	return ref
}

func (s *store) fails() error {
	if s.failing == 0 {
		return nil
	}
	if s.failing--; s.failing == 0 {
		return s.failure
	}
	return nil
}

func (s *store) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	if err := s.fails(); err != nil {
		return nil, err
	}
	return s.local[ref.Region].Snapshot(ctx, ref, o)
}

func (s *store) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	if err := s.fails(); err != nil {
		return err
	}
	if s.mostRows > 0 && w.Batch.Len() > s.mostRows {
		return &region.EntryTooLarge{Region: ref.Region, Size: uint64(w.Batch.Len()), Max: uint64(s.mostRows)}
	}
	err := s.local[ref.Region].Write(ctx, ref, w)
	if err == nil {
		s.locks.Applied(w.Batch.Ops())
	}
	return err
}

func (s *store) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	apply := func() { done(s.Write(context.Background(), ref, w)) }
	if s.hold {
		s.held = append(s.held, apply)
	} else {
		apply()
	}
}

func (s *store) OnLead(f func(region, term uint64)) {}

// same compares an answer of the store with the one of the model.
func same(t require.TestingT, want any, wantErr error, got any, err error, what ...any) {
	switch {
	case wantErr == errTime:
		require.Error(t, err, what...)
	case wantErr != nil || err != nil:
		require.Equal(t, show(wantErr), show(err), what...)
	default:
		require.Equal(t, show(want), show(got), what...)
	}
}

// holds compares all that a store knows of a key with the model, and so follows every
// pointer to a long value.
func holds(t require.TestingT, m *model, kv *txn.KV, ref region.Ref, key []byte, what ...any) {
	got, err := kv.History(context.Background(), ref, key)
	require.NoError(t, err, what...)
	want := m.at(key)
	require.Equal(t, want.lock != nil, got.Lock != nil, what...)
	if want.lock != nil {
		require.Equal(t, show(percolator.Locked{Key: key, Lock: *want.lock}), show(percolator.Locked{Key: key, Lock: *got.Lock}), what...)
		through := txn.Read{At: max(want.lock.Start, want.lock.MinCommit, want.floor), Committed: []uint64{want.lock.Start}}
		p, found, err := kv.Get(context.Background(), ref, through, key)
		require.NoError(t, err, what...)
		wantP, wantFound := m.get(through, key)
		require.Equal(t, wantFound, found, what...)
		require.Equal(t, string(wantP.Value), string(p.Value), what...)
	}
	ends := map[uint64]uint64{}
	require.Len(t, got.Versions, len(want.versions), what...)
	for i, v := range got.Versions {
		ends[v.Start] = v.Commit
		require.Equal(t, want.versions[i].Value != nil, v.Kind == mvcc.Put, what...)
		require.Equal(t, show(want.versions[i]), show(txn.Pair{Value: v.Value, Commit: v.Commit}), what...)
	}
	for _, v := range got.Locked {
		ends[v.Start] = v.Commit
	}
	for _, start := range got.RolledBack {
		ends[start] = 0
	}
	require.Equal(t, want.ends, ends, what...)
}

// errOf drops the commit time of a prewrite.
func errOf(_ uint64, err error) error { return err }
