package etcdstore

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// rebuild also checks that a dry run and SurveyCopy predict the result, and that no damage is left.
func (r *rig) rebuild(o RebuildOptions) Repairs {
	r.t.Helper()
	run := func(dry bool) Repairs {
		o.DryRun = dry
		_, repairs, err := Rebuild(r.t.Context(), r.kv, o)
		require.NoError(r.t, err)
		return repairs
	}

	_, intact, err := SurveyCopy(r.t.Context(), rowsAt(r.kv, must(r.kv.Now(r.t.Context()))), "")
	require.NoError(r.t, err)

	predicted, repairs := run(true), run(false)
	require.Equal(r.t, !repairs.Damaged, intact)
	require.Equal(r.t, predicted, repairs)
	require.Equal(r.t, Repairs{Keys: repairs.Keys}, run(true))
	return repairs
}

func (s *testStore) contents() string { return fmt.Sprint(must(s.Range(s.t.Context(), allKeys())).Kvs) }

func (s *testStore) remove(key string) {
	must(s.DeleteRange(s.t.Context(), &pb.DeleteRangeRequest{Key: []byte(key)}))
}

func TestRebuildChangesNothingInAnIntactKeyspace(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.putLeased(7, "leased")
	s.compact(s.put("deleted", "v"))
	s.putLeased(8)
	s.foldAndTrim()
	s.remove("deleted")
	s.put("unfolded", "v")

	want := s.contents()
	require.Equal(t, Repairs{Keys: 2}, r.rebuild(RebuildOptions{}))
	require.Equal(t, want, s.contents())
}

func TestRebuildDropsForeignRows(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.putLeased(7, "leased")
	s.put("overwritten", "v")
	s.foldAll()

	large, before := make([]byte, partBytes+1000), s.latest().position
	must(rand.Read(large))
	s.put("large", string(large))
	want := s.contents()

	foreign := [][]byte{{}, append(journalRow(before), 0), journalRow(s.latest().position)}
	for prefix := range etcdrow.End + 1 {
		foreign = append(foreign, []byte{prefix, 'x'})
	}
	for _, row := range append(foreign, keyRow([]byte("overwritten"))) {
		r.putRows([]client.Pair{{Key: row, Value: []byte("value")}})
	}
	require.Error(t, errorOf(s.Sync(t.Context())))

	repairs := r.rebuild(RebuildOptions{})
	require.ElementsMatch(t, foreign, repairs.DroppedRows)
	require.Equal(t, 1, repairs.Replayed)
	require.True(t, want == s.contents())
}

// Either the rows or the journal have each key, so no single lost range loses one, unless it has both.
func TestRebuildAfterALostRegion(t *testing.T) {
	r := start(t)
	s := r.manual()
	for _, lost := range [][2]byte{
		{etcdrow.Fold, etcdrow.Lease}, {etcdrow.Fold, etcdrow.Journal}, {etcdrow.Lease, etcdrow.Bound}, {etcdrow.Key, etcdrow.Journal},
		{etcdrow.Journal, etcdrow.History}, {etcdrow.History, etcdrow.End}, {etcdrow.Journal, etcdrow.End},
	} {
		s.putLeased(7, "leased")
		s.put("deleted", "v")
		s.remove("deleted")
		highest := s.put("k", "v")
		s.foldAll()
		want := s.contents()

		r.lose(rowKey(lost[0]), rowKey(lost[1]))
		repairs := r.rebuild(RebuildOptions{RecoveredAt: 1})
		require.True(t, repairs.Damaged, lost)
		require.Equal(t, lost[0] == etcdrow.Journal, repairs.JournalLost, lost)
		require.Equal(t, want, s.contents(), lost)
		require.Greater(t, s.Head().Compacted, highest)

		must(s.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 7}))
		require.Nil(t, s.get("leased"))
	}
}

func TestRebuildDoesNotUndoFoldedWrites(t *testing.T) {
	cluster := start(t)
	for _, name := range []string{"gap", "end"} {
		r := cluster.sibling(name)
		s := r.manual()
		s.put("deleted", "v")
		from := s.latest().position
		s.remove("deleted")
		to := s.latest().position
		if name == "gap" {
			s.put("later", "v")
		}
		s.foldAll()

		r.lose(journalRow(from), journalRow(to))
		r.rebuild(RebuildOptions{})
		require.Nil(t, s.get("deleted"), name)
	}
}

func TestRebuildKeepsKeysThatAreNewerThanTheJournal(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.put("k", "old")
	from, oldFold := s.latest().position, r.rows(etcdrow.Fold)
	s.put("k", "new")
	s.foldAll()

	r.putRows(oldFold)
	r.lose(journalRow(from), rowKey(etcdrow.History))
	require.True(t, r.rebuild(RebuildOptions{}).JournalLost)
	require.Equal(t, "new", string(s.get("k").Value))
}

func TestRebuildGrantsLostLeasesAgain(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.putLeased(7, "a", "lost")
	s.compact(s.put("b", "v"))
	s.foldAndTrim()
	r.lose(nil, rowKey(etcdrow.Bound))
	r.lose(keyRow([]byte("lost")), rowKey(etcdrow.Journal))

	orphans := [][]byte{[]byte("a")}
	require.Equal(t, Repairs{Damaged: true, Keys: 2, Orphans: orphans, IndexRows: 2}, r.rebuild(RebuildOptions{}))
	lease := must(s.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: 7, Keys: true}))
	require.EqualValues(t, LostLeaseTTL.Seconds(), lease.GrantedTTL)
	require.Equal(t, orphans, lease.Keys)
}

func TestRebuildLeavesLoadsAlone(t *testing.T) {
	ctx, r := t.Context(), start(t)
	attempt := func(o RebuildOptions) error {
		_, _, err := Rebuild(ctx, r.kv, o)
		return err
	}

	backup := r.rows(etcdrow.Fold)
	require.NoError(t, Vacate(ctx, r.kv))
	require.ErrorIs(t, attempt(RebuildOptions{Force: true}), errRestoring)
	r.putRows(backup)
	require.ErrorIs(t, attempt(RebuildOptions{}), errNoHistory)

	r.putRows([]client.Pair{{Key: rowKey(etcdrow.History), Value: []byte{etcdrow.FirstVersion + 1}}})
	require.ErrorIs(t, attempt(RebuildOptions{RecoveredAt: 1}), errHistoryUnreadable)
	require.NoError(t, attempt(RebuildOptions{Force: true}))

	r = r.emptyKeyspace("imported")
	must(BeginImport(ctx, r.kv))
	require.ErrorIs(t, attempt(RebuildOptions{Force: true}), errImporting)
}

// A round that began before the suspension commits after the survey.
func TestRebuildKeepsALateWrite(t *testing.T) {
	ctx, r := t.Context(), start(t)
	s := r.manual()
	r.putRows([]client.Pair{{Key: []byte("foreign"), Value: []byte("v")}})

	surveys := make(chan *survey, 1)
	s.link.beforeCommit.Store(new(func() {
		s.link.beforeCommit.Store(nil)
		_ = must(takeSurvey(ctx, r.kv, RebuildOptions{})).repair(ctx, r.kv) // only suspends
		surveys <- must(takeSurvey(ctx, r.kv, RebuildOptions{}))
	}))
	if _, err := s.Put(ctx, putOp("late", "v").GetRequestPut()); err != nil {
		// After a slow commit, the store checks the journal before it responds.
		require.True(t, client.IsOutcomeUnknown(err), err)
	}

	require.ErrorIs(t, errorOf(s.Sync(ctx)), errCopied)
	require.ErrorIs(t, (<-surveys).repair(ctx, r.kv), client.ErrConflict)
	require.Len(t, must(Repair(ctx, r.kv, RebuildOptions{})).DroppedRows, 1)
	require.ErrorIs(t, errorOf(s.Sync(ctx)), errCopied)
	must(Restart(ctx, r.kv))
	require.NotNil(t, s.get("late"))
}
