package cluster_test

import (
	"context"
	"errors"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// storeOf is a store whose release has kinds; an empty kind is a store of an older one.
func storeOf(id uint64, k kind.Kind) *metapb.Store {
	s := store(id)
	if k != "" {
		s.XXX_unrecognized = kind.Append(kind.AppendLevel(nil, kind.Level), k)
	}
	return s
}

// made is a cluster whose first stores are of these kinds.
func made(t *testing.T, kv storage.KV, first ...kind.Kind) *cluster.Cluster {
	t.Helper()
	c := load(t, kv)
	for i, k := range first[1:] {
		require.NoError(t, c.PutStore(t.Context(), storeOf(uint64(i+2), k)))
	}
	require.Equal(t, kind.Undecided, c.Kind(), "before it is bootstrapped")
	_, err := c.DecideKind(t.Context(), kind.Raw)
	require.ErrorIs(t, err, cluster.ErrNotBootstrapped)
	require.NoError(t, c.Bootstrap(t.Context(), storeOf(1, first[0]), firstRegion()))
	return c
}

const (
	old       = kind.Kind("")
	undecided = kind.Undecided
)

func TestFirstWriteDecidesTheKind(t *testing.T) {
	for _, want := range []kind.Kind{kind.Raw, kind.Transactional} {
		t.Run(string(want), func(t *testing.T) {
			kv := storage.NewMemory()
			c := made(t, kv, undecided, undecided, undecided)
			require.Equal(t, kind.Undecided, c.Kind())
			_, err := c.DecideKind(t.Context(), undecided)
			require.ErrorAs(t, err, new(*cluster.BadKind))
			for _, wanted := range []kind.Kind{want, kind.Raw, kind.Transactional} {
				for _, c := range []*cluster.Cluster{c, load(t, kv)} {
					got, err := c.DecideKind(t.Context(), wanted)
					require.NoError(t, err)
					require.Equal(t, want, got)
					require.Equal(t, want, kind.Of(c.Meta().XXX_unrecognized))
				}
			}
		})
	}
}

// A cluster that has a store of an older release, or was made by an older scheduler, is
// raw for good.
func TestOlderReleasesMakeAClusterRaw(t *testing.T) {
	for name, first := range map[string][]kind.Kind{
		"that bootstraps": {old, undecided, undecided}, "another": {undecided, old, undecided}, "noted as raw": {undecided, kind.Raw, undecided},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, kind.Raw, made(t, storage.NewMemory(), first...).Kind())
		})
	}
	t.Run("the scheduler", func(t *testing.T) {
		kv := storage.NewMemory()
		made(t, kv, undecided, undecided, undecided)
		_, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Delete(storage.KindPath)}})
		require.NoError(t, err)
		got, err := load(t, kv).DecideKind(t.Context(), kind.Transactional)
		require.NoError(t, err)
		require.Equal(t, kind.Raw, got)
	})
	t.Run("registered by an older scheduler", func(t *testing.T) {
		kv := storage.NewMemory()
		made(t, kv, undecided, undecided, undecided)
		data, err := store(4).Marshal()
		require.NoError(t, err)
		_, err = kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.StorePath(4), data)}})
		require.NoError(t, err)
		got, err := load(t, kv).DecideKind(t.Context(), kind.Transactional)
		require.NoError(t, err)
		require.Equal(t, kind.Raw, got)
	})
}

func TestStoreThatRegistersMustFitTheKind(t *testing.T) {
	for _, c := range []struct {
		cluster, store, want kind.Kind // no kind: the store is refused
	}{
		{undecided, undecided, undecided},
		{undecided, old, kind.Raw},
		{undecided, kind.Raw, kind.Raw},
		{undecided, kind.Transactional, kind.Transactional}, // its scheduler was lost
		{kind.Raw, undecided, kind.Raw},
		{kind.Raw, old, kind.Raw},
		{kind.Raw, kind.Raw, kind.Raw},
		{kind.Raw, kind.Transactional, ""},
		{kind.Transactional, undecided, kind.Transactional},
		{kind.Transactional, old, ""},
		{kind.Transactional, kind.Raw, ""},
		{kind.Transactional, kind.Transactional, kind.Transactional},
	} {
		t.Run(string(c.store+" store, "+c.cluster+" cluster"), func(t *testing.T) {
			kv := storage.NewMemory()
			m := made(t, kv, undecided, undecided, undecided)
			if c.cluster != undecided {
				_, err := m.DecideKind(t.Context(), c.cluster)
				require.NoError(t, err)
			}
			err := m.PutStore(t.Context(), storeOf(4, c.store))
			if c.want == "" {
				require.ErrorAs(t, err, new(*cluster.BadStore))
				require.Len(t, m.Stores(), 3)
				c.want = c.cluster
			} else {
				require.NoError(t, err)
			}
			require.Equal(t, c.want, m.Kind())
			again := load(t, kv)
			require.Equal(t, c.want, again.Kind())
			require.Equal(t, len(m.Stores()), len(again.Stores()))
		})
	}
}

// lossy does a commit and loses its answer.
type lossy struct {
	storage.KV
	lose bool
}

func (l *lossy) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	revision, err := l.KV.Commit(ctx, txn)
	if l.lose && err == nil {
		l.lose = false
		return 0, errors.New("connection lost")
	}
	return revision, err
}

func TestDecisionWhoseAnswerWasLostHolds(t *testing.T) {
	kv := &lossy{KV: storage.NewMemory()}
	c := made(t, kv, undecided, undecided, undecided)
	kv.lose = true
	_, err := c.DecideKind(t.Context(), kind.Transactional)
	require.Error(t, err)
	require.ErrorIs(t, c.PutStore(t.Context(), storeOf(4, old)), storage.ErrConflict, "the caller tries again")
	require.ErrorAs(t, c.PutStore(t.Context(), storeOf(4, old)), new(*cluster.BadStore))

	kv = &lossy{KV: storage.NewMemory()}
	c = made(t, kv, undecided, undecided, undecided)
	kv.lose = true
	require.Error(t, c.PutStore(t.Context(), storeOf(4, old)))
	got, err := c.DecideKind(t.Context(), kind.Transactional)
	require.NoError(t, err)
	require.Equal(t, kind.Raw, got)
}
