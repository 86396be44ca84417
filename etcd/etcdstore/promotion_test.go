package etcdstore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// standby returns another keyspace with a copy of the rows.
func (r *rig) standby(name string) *rig {
	copied := r.emptyKeyspace(name)
	copied.putRows(r.rows())
	return copied
}

func TestAPromotionServesOnlyWhatTheSourceServed(t *testing.T) {
	source := start(t)
	s := source.manual()
	beforePut := s.latest().position
	last := s.put("k", "v")
	s.latest()
	promote := func(r *rig, recovery client.Timestamp) int64 { return must(Promote(t.Context(), r.kv, recovery, 0)) }

	intact := source.standby("intact")
	require.Greater(t, promote(intact, 0), last)
	require.Greater(t, promote(intact, 0), last, "a repetition")
	require.NotNil(t, intact.manual().get("k"))

	// Only the source's catalog shows a recovery, so the promotion must record it for the way back.
	recovered := source.standby("recovered")
	require.Zero(t, promote(recovered, must(source.kv.Now(t.Context()))))
	require.ErrorIs(t, errorOf(recovered.manual().Sync(t.Context())), errCopied)
	require.Zero(t, promote(recovered.standby("back"), 0))

	// The source notices older disks by itself.
	source.lose(journalRow(beforePut), rowKey(etcdrow.History))
	require.ErrorIs(t, errorOf(s.Sync(t.Context())), errWentBack)
	older := source.standby("older")
	require.Zero(t, promote(older, 0))

	must(Restart(t.Context(), older.kv))
	require.Positive(t, promote(older.standby("repaired"), 0))
}

func TestAPromotionPassesTheRevisionsOfAClockThatIsAhead(t *testing.T) {
	source := start(t)
	ahead := must(restart(t.Context(), source.kv, time.Hour)) // the revision that such a clock gives
	require.Greater(t, ahead, time.Hour.Microseconds())

	plain, allowed := source.standby("plain"), source.standby("allowed")
	revision := must(Promote(t.Context(), allowed.kv, 0, time.Minute))
	require.Greater(t, revision, ahead+time.Minute.Microseconds())
	require.Greater(t, revision, must(Promote(t.Context(), plain.kv, 0, 0)))
	require.Greater(t, must(Restart(t.Context(), allowed.kv)), revision, "a later restore stays above")
}
