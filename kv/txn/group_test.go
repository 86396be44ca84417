package txn_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Whatever keeps a group from writing, its requests leave neither latches nor flights.
func TestGroupThatCannotWrite(t *testing.T) {
	for _, c := range []struct {
		call          int // of the backend
		failure, want error
	}{
		{1, context.Canceled, context.Canceled},
		{2, context.Canceled, context.Canceled},
		{2, &region.EntryTooLarge{}, txn.ErrApart},
	} {
		b := newBoth(t)
		b.failing, b.failure = c.call, c.failure
		g := b.kv.Group()
		outcomes := []*txn.Outcome{g.Prewrite(oneRound(percolator.OnePhase, 10, "b")), g.Prewrite(oneRound(percolator.Async, 11, "a"))}
		require.Nil(t, g.Prewrite(write(12, "a", "c")), "its key is latched")
		g.Execute(t.Context(), b.ref)
		for _, o := range outcomes {
			require.ErrorIs(t, o.Err, c.want)
		}
		pairs, err := b.kv.Scan(t.Context(), b.ref, txn.Read{At: 20}, txn.Scan{Limit: 9})
		require.NoError(t, err)
		require.Empty(t, pairs)
		require.NotNil(t, b.kv.Group().Prewrite(write(30, "a", "b", "c")))
	}
}

func TestGroupLeavesOutWhatMustWait(t *testing.T) {
	s := newStore(t, 1000)
	kv := txn.New(s, txn.Options{Locks: s.locks, Now: func(context.Context) (uint64, error) { return 100, nil }})
	ref, g := s.one([]byte("a")), kv.Group()
	require.NoError(t, errOf(kv.Prewrite(t.Context(), ref, write(10, "a"))))
	require.Nil(t, g.Prewrite(write(1<<50, "b")), "only the scheduler knows whether this time has come")
	require.Nil(t, g.Commit(10, 1<<50, [][]byte{[]byte("a")}))
	s.local[1].Change(s.regions[0], 7) // max_ts is not settled in a new term
	p := oneRound(percolator.Async, 20, "b")
	p.MaxCommit = 0
	o := g.Prewrite(p)
	g.Execute(t.Context(), ref)
	require.ErrorIs(t, o.Err, txn.ErrApart)
}
