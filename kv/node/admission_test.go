package node

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// newUndecided is the admission of a new store in a cluster that may choose.
func newUndecided(t *testing.T, s *fakeScheduler) *admission {
	t.Helper()
	s.cluster, s.kind = 77, kind.Undecided
	n := &Node{ctx: t.Context(), dir: openNew(t), scheduler: s, engine: memdb.New(memdb.Options{}), done: make(chan error, 1)}
	var err error
	n.ident, err = identify(t.Context(), s, n.dir, Badger, "here:1")
	require.NoError(t, err)
	require.Equal(t, kind.Undecided, n.ident.kind)
	return newAdmission(n)
}

// noted is the kind in the data directory.
func noted(t *testing.T, a *admission) kind.Kind {
	t.Helper()
	d := dataDirAt(a.dir.Path())
	require.NoError(t, d.examine(Badger))
	return d.ident.kind
}

func TestFirstWriteDecides(t *testing.T) {
	for want, other := range map[kind.Kind]kind.Kind{kind.Raw: kind.Transactional, kind.Transactional: kind.Raw} {
		transactional := want == kind.Transactional
		t.Run(string(want), func(t *testing.T) {
			s := &fakeScheduler{}
			a := newUndecided(t, s)
			require.NoError(t, a.admitRequest(transactional))
			require.NoError(t, a.admitRequest(!transactional))
			require.Zero(t, s.questions, "only writes decide")
			for range 3 {
				require.NoError(t, a.admitWrite(want))
				require.Equal(t, want, noted(t, a))
				require.NoError(t, a.admitRequest(transactional))
				wrong := &request.WrongKind{Transactional: transactional}
				require.Equal(t, wrong, a.admitWrite(other))
				require.Equal(t, wrong, a.admitRequest(!transactional))
			}
			require.Equal(t, 1, s.questions)
		})
	}
}

// Another store has decided: this one hears of it with its first write, and refuses it.
func TestOtherStoresDecision(t *testing.T) {
	s := &fakeScheduler{}
	a := newUndecided(t, s)
	s.kind = kind.Transactional
	require.ErrorAs(t, a.admitWrite(kind.Raw), new(*request.WrongKind))
	require.Equal(t, kind.Transactional, noted(t, a))
	require.NoError(t, a.admitWrite(kind.Transactional))
	require.Equal(t, 1, s.questions)
}

func TestConcurrentFirstWritesAgree(t *testing.T) {
	s := &fakeScheduler{}
	a := newUndecided(t, s)
	kinds := []kind.Kind{kind.Transactional, kind.Raw}
	admitted, wg := make([]bool, 50), sync.WaitGroup{}
	for i := range admitted {
		wg.Go(func() { admitted[i] = a.admitWrite(kinds[i%2]) == nil })
	}
	wg.Wait()
	for i := range admitted {
		require.Equal(t, kinds[i%2] == s.kind, admitted[i])
	}
}

// Without an answer an undecided store never guesses: the client tries again.
func TestUndecidedStoreWaitsForTheScheduler(t *testing.T) {
	s := &fakeScheduler{}
	a := newUndecided(t, s)
	for name, harm := range map[string]func(){
		"away":                func() { s.away = errors.New("nobody there") },
		"of an older release": func() { s.kind = "" },
	} {
		harm()
		for _, written := range []kind.Kind{kind.Raw, kind.Transactional} {
			require.ErrorAs(t, a.admitWrite(written), new(*region.Busy), name)
			require.Equal(t, kind.Undecided, noted(t, a))
		}
		s.kind, s.away = kind.Undecided, nil
	}
	require.NoError(t, a.admitWrite(kind.Raw))
}

// A replica with rows tells what the cluster holds, also while the scheduler is away or
// has lost everything.
func TestRowsTellTheKind(t *testing.T) {
	for cf, want := range map[engine.CF]kind.Kind{
		engine.Raw: kind.Raw, engine.Lock: kind.Transactional, engine.Write: kind.Transactional, engine.Default: kind.Transactional,
		engine.Local: kind.Undecided,
	} {
		t.Run(cf.String(), func(t *testing.T) {
			s := &fakeScheduler{away: errors.New("nobody there")}
			a := newUndecided(t, s)
			b := &engine.Batch{}
			b.Put(cf, []byte("k"), nil)
			_, err := a.engine.Write(b)
			require.NoError(t, err)
			self, err := a.describe(&metapb.Store{Id: 1})
			require.NoError(t, err)
			require.Equal(t, want, kind.Of(self.XXX_unrecognized))
			require.EqualValues(t, kind.Level, kind.LevelOf(self.XXX_unrecognized))
			require.Equal(t, want, noted(t, a))
			require.Equal(t, want == kind.Raw, a.admitWrite(kind.Raw) == nil)
		})
	}
}

func TestRawBoundsAreRawWrites(t *testing.T) {
	s := &fakeScheduler{}
	a := newUndecided(t, s)
	encoded := mvcc.EncodeKey([]byte("k"))
	require.NoError(t, a.admitSplit(t.Context(), [][]byte{encoded}))
	require.Zero(t, s.questions)
	require.NoError(t, a.admitSplit(t.Context(), [][]byte{encoded, []byte("k")}))
	require.Equal(t, kind.Raw, noted(t, a))

	s = &fakeScheduler{}
	a = newUndecided(t, s)
	require.NoError(t, a.admitWrite(kind.Transactional))
	require.NoError(t, a.admitSplit(t.Context(), [][]byte{encoded}))
	require.ErrorAs(t, a.admitSplit(t.Context(), [][]byte{encoded, []byte("k")}), new(*request.WrongKind))
}

// A kind that cannot be noted is not served, and ends the store.
func TestKindThatCannotBeNoted(t *testing.T) {
	a := newUndecided(t, &fakeScheduler{})
	failed := make(chan error, 1)
	a.fail = func(err error) { failed <- err }
	a.dir.Dir = dataDirAt(filepath.Join(a.dir.Path(), "gone")).Dir
	require.Error(t, a.admitWrite(kind.Raw))
	require.ErrorContains(t, <-failed, "write STORE")
	require.Equal(t, kind.Undecided, a.known.Load())
}

// A release without kinds, and one with them, made these clusters.
func TestNewStoreTakesTheClustersKind(t *testing.T) {
	for cluster, want := range map[kind.Kind]kind.Kind{
		"": kind.Raw, kind.Raw: kind.Raw, kind.Undecided: kind.Undecided, kind.Transactional: kind.Transactional,
	} {
		t.Run(fmt.Sprintf("%q", cluster), func(t *testing.T) {
			d := openNew(t)
			i, err := identify(t.Context(), &fakeScheduler{cluster: 77, kind: cluster}, d, Badger, "here:1")
			require.NoError(t, err)
			require.Equal(t, want, i.kind)
		})
	}
}
