package datakind

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// surroundings are the scheduler and the data directory of a store.
type surroundings struct {
	mu        sync.Mutex
	kind      kind.Kind // of the cluster; empty if the scheduler's release has none
	questions int       // calls of decide
	away      error     // their error
	persisted kind.Kind
}

func (s *surroundings) decide(_ context.Context, wanted kind.Kind) (kind.Kind, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.questions++
	if s.kind == kind.Undecided && s.away == nil {
		s.kind = wanted
	}
	return s.kind, s.away
}

func (s *surroundings) persist(k kind.Kind) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.persisted = k
	return nil
}

// newUndecided returns the guard of a new store in a cluster that may choose.
func newUndecided(t *testing.T, s *surroundings) *Guard {
	s.kind, s.persisted = kind.Undecided, kind.Undecided
	return New(t.Context(), Options{Known: kind.Undecided, Persist: s.persist, Decide: s.decide, Engine: memdb.New(memdb.Options{})})
}

func TestFirstWriteDecides(t *testing.T) {
	for want, other := range map[kind.Kind]kind.Kind{kind.Raw: kind.Transactional, kind.Transactional: kind.Raw} {
		transactional := want == kind.Transactional
		t.Run(string(want), func(t *testing.T) {
			s := &surroundings{}
			g := newUndecided(t, s)
			require.NoError(t, g.AdmitRequest(transactional))
			require.NoError(t, g.AdmitRequest(!transactional))
			require.Zero(t, s.questions, "only writes decide")
			for range 3 {
				require.NoError(t, g.admitWrite(want))
				require.Equal(t, want, s.persisted)
				require.NoError(t, g.AdmitRequest(transactional))
				wrong := &request.WrongKind{Transactional: transactional}
				require.Equal(t, wrong, g.admitWrite(other))
				require.Equal(t, wrong, g.AdmitRequest(!transactional))
			}
			require.Equal(t, 1, s.questions)
		})
	}
}

// Another store has decided: this one hears of it with its first write, and refuses it.
func TestOtherStoresDecision(t *testing.T) {
	s := &surroundings{}
	g := newUndecided(t, s)
	s.kind = kind.Transactional
	require.ErrorAs(t, g.admitWrite(kind.Raw), new(*request.WrongKind))
	require.Equal(t, kind.Transactional, s.persisted)
	require.NoError(t, g.admitWrite(kind.Transactional))
	require.Equal(t, 1, s.questions)
}

func TestConcurrentFirstWritesAgree(t *testing.T) {
	s := &surroundings{}
	g := newUndecided(t, s)
	kinds := []kind.Kind{kind.Transactional, kind.Raw}
	admitted, wg := make([]bool, 50), sync.WaitGroup{}
	for i := range admitted {
		wg.Go(func() { admitted[i] = g.admitWrite(kinds[i%2]) == nil })
	}
	wg.Wait()
	for i := range admitted {
		require.Equal(t, kinds[i%2] == s.kind, admitted[i])
	}
}

// Without an answer an undecided store never guesses: the client tries again.
func TestUndecidedStoreWaitsForTheScheduler(t *testing.T) {
	s := &surroundings{}
	g := newUndecided(t, s)
	for name, harm := range map[string]func(){
		"away":                func() { s.away = errors.New("nobody there") },
		"of an older release": func() { s.kind = "" },
	} {
		harm()
		for _, written := range []kind.Kind{kind.Raw, kind.Transactional} {
			require.ErrorAs(t, g.admitWrite(written), new(*region.Busy), name)
			require.Equal(t, kind.Undecided, s.persisted)
		}
		s.kind, s.away = kind.Undecided, nil
	}
	require.NoError(t, g.admitWrite(kind.Raw))
}

// A replica with rows tells what the cluster holds, also while the scheduler is away or
// has lost everything.
func TestRowsTellTheKind(t *testing.T) {
	for cf, want := range map[engine.CF]kind.Kind{
		engine.Raw: kind.Raw, engine.Lock: kind.Transactional, engine.Write: kind.Transactional, engine.Default: kind.Transactional,
		engine.Local: kind.Undecided,
	} {
		t.Run(cf.String(), func(t *testing.T) {
			s := &surroundings{away: errors.New("nobody there")}
			g := newUndecided(t, s)
			b := &engine.Batch{}
			b.Put(cf, []byte("k"), nil)
			_, err := g.o.Engine.Write(b)
			require.NoError(t, err)
			learned, err := g.Learn()
			require.NoError(t, err)
			require.Equal(t, want, learned)
			require.Equal(t, want, s.persisted)
			require.Equal(t, want == kind.Raw, g.admitWrite(kind.Raw) == nil)
		})
	}
}

func TestRawBoundsAreRawWrites(t *testing.T) {
	s := &surroundings{}
	g := newUndecided(t, s)
	encoded := mvcc.EncodeKey([]byte("k"))
	require.NoError(t, g.AdmitSplit(t.Context(), [][]byte{encoded}))
	require.Zero(t, s.questions)
	require.NoError(t, g.AdmitSplit(t.Context(), [][]byte{encoded, []byte("k")}))
	require.Equal(t, kind.Raw, s.persisted)

	s = &surroundings{}
	g = newUndecided(t, s)
	require.NoError(t, g.admitWrite(kind.Transactional))
	require.NoError(t, g.AdmitSplit(t.Context(), [][]byte{encoded}))
	require.ErrorAs(t, g.AdmitSplit(t.Context(), [][]byte{encoded, []byte("k")}), new(*request.WrongKind))
}

// A kind that cannot be noted is not served.
func TestKindThatCannotBeNoted(t *testing.T) {
	g := newUndecided(t, &surroundings{})
	full := errors.New("disk full")
	g.o.Persist = func(kind.Kind) error { return full }
	require.ErrorIs(t, g.admitWrite(kind.Raw), full)
	require.Equal(t, kind.Undecided, g.known.Load())
}
