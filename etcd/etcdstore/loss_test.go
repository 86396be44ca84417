package etcdstore

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// lose deletes the rows in [from, to), as the loss of a region does.
func (r *rig) lose(from, to []byte) {
	tx := must(r.kv.Begin(r.t.Context()))
	for row, err := range must(r.kv.Begin(r.t.Context())).Range(r.t.Context(), client.Scan{From: from, To: to}) {
		require.NoError(r.t, tx.Delete(must(row, err).Key))
	}
	require.NoError(r.t, tx.Commit(r.t.Context()))
}

// sibling returns another keyspace of the cluster that is ready for a Store.
func (r *rig) sibling(name string) *rig {
	other := r.emptyKeyspace(name)
	require.NoError(r.t, Create(r.t.Context(), other.kv))
	return other
}

func (s *testStore) putLeased(lease int64, keys ...string) {
	must(s.LeaseGrant(s.t.Context(), &pb.LeaseGrantRequest{ID: lease, TTL: 3600}))
	for _, key := range keys {
		must(s.Put(s.t.Context(), &pb.PutRequest{Key: []byte(key), Lease: lease}))
	}
}

func TestStoreDoesNotRepeatLostRevisions(t *testing.T) {
	cluster := start(t)
	for name, c := range map[string]struct {
		reload bool
		writes int // of a store that has started after the loss
	}{
		"shorter": {}, "equal": {writes: 1}, "longer": {writes: 2},
		"reloaded": {reload: true}, "reloaded-longer": {reload: true, writes: 2},
	} {
		r := cluster.sibling(name)
		s := r.manual()
		before := s.latest().position
		lost := s.put("k", "v")
		s.latest()
		r.lose(journalRow(before), rowKey(etcdrow.History))

		later := r.manual()
		for range c.writes {
			later.put("other", "v")
		}

		s.mustReload.Store(c.reload)
		require.ErrorIs(t, errorOf(s.Sync(t.Context())), errWentBack, name)
		require.True(t, s.NeedsRepair())
		require.ErrorIs(t, errorOf(later.Sync(t.Context())), errCopied, name)
		must(Restart(t.Context(), r.kv))
		require.Greater(t, s.put("k", "v"), lost)
	}
}

// A reader whose clock is ahead can move a commit up to 50 ms into the future.
func TestEntryAheadOfTheSchedulerIsNoLoss(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.latest()

	for range 3 {
		before := must(r.kv.Now(t.Context()))
		revision := s.put("k", "v")
		visible := client.TimestampOf(must(r.kv.Now(t.Context())).Time().Add(49 * time.Millisecond))
		s.link.readsBefore.Store(&snapshotShift{at: before, until: visible})
		require.Equal(t, revision, s.get("k").ModRevision)
	}
	require.NotNil(t, r.manual().get("k"))
}

// A leader whose virtual machine was paused serves old rows until it notices that it was deposed.
func TestStaleLeaderIsNoLoss(t *testing.T) {
	r := start(t)
	s := r.manual()
	before := must(r.kv.Now(t.Context()))
	revision := s.put("k", "v")

	s.link.readsBefore.Store(&snapshotShift{at: before, until: math.MaxUint64})
	s.link.beforeTurn.Store(new(func() { s.link.readsBefore.Store(nil) }))
	require.Equal(t, revision, s.get("k").ModRevision)
}

func TestWaitForStandingTimestampsEnds(t *testing.T) {
	s, _ := start(t).stepped(client.Options{})
	s.expiry.now = func() time.Time { return time.Now().Add(time.Duration(s.skew.Add(int64(time.Second)))) }
	require.ErrorIs(t, errorOf(s.beginFrom(t.Context(), math.MaxUint64)), errStalled)
}

func TestOnlyALongUndoNeedsRepair(t *testing.T) {
	s := newStore(Options{})
	s.report(roundLoop, errUndoing)
	for stopped, want := range map[time.Duration]bool{0: false, usualUndo: true} {
		s.lastResult.Store(&roundResult{ended: time.Now().Add(-stopped)})
		require.Equal(t, want, s.NeedsRepair())
	}
}

func TestEntryBeginsAfterACommitAheadOfTheScheduler(t *testing.T) {
	s, loop := start(t).stepped(client.Options{})
	enqueue(s, loop, create("k", "v"))()

	loop.committedAt = client.TimestampOf(must(s.kv.Now(t.Context())).Time().Add(maxCommitLead))
	ahead := loop.committedAt
	require.GreaterOrEqual(t, must(loop.startAt(t.Context(), ahead)), ahead)
	require.GreaterOrEqual(t, must(s.kv.Now(t.Context())), ahead)

	loop.committedAt = client.TimestampOf(must(s.kv.Now(t.Context())).Time().Add(maxCommitLead))
	ahead = loop.committedAt
	enqueue(s, loop, create("next", "v"))()
	require.GreaterOrEqual(t, s.current.Load().lastEntry.start, ahead)
}

func TestLossOfALargeEntryIsNoticedAfterAPause(t *testing.T) {
	r := start(t)
	writer := r.manual()
	before := writer.latest().position
	writer.put("k", strings.Repeat("v", rereadBytes))

	_, loop := r.stepped(client.Options{})
	require.NoError(t, loop.rounds.round(t.Context()))
	r.lose(journalRow(before), rowKey(etcdrow.History))

	loop.rounds.caughtUp = time.Now().Add(-time.Second)
	require.ErrorIs(t, loop.rounds.round(t.Context()), errWentBack)
}

func TestNewStoreNoticesRowsAheadOfTheJournal(t *testing.T) {
	r := start(t)
	s := r.manual()
	before := s.latest().position
	s.put("k", "v")
	s.foldAll()

	r.lose(journalRow(before), rowKey(etcdrow.History))
	require.ErrorIs(t, errorOf(r.manual().Sync(t.Context())), errWentBack)
}

func TestRecoveryStopsAStoreUntilTheRestart(t *testing.T) {
	r := start(t)
	s := r.manual()
	for range 2 {
		s.put("k", "v")
		s.NoteRecovery(must(r.kv.Now(t.Context())))
		require.ErrorIs(t, errorOf(s.Sync(t.Context())), errWentBack)
		require.Error(t, errorOf(s.Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), Serializable: true})))

		must(Restart(t.Context(), r.kv))
		require.NotNil(t, s.get("k"))
	}
}

func TestLeaseThatHasLostKeysIsRevoked(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.putLeased(7, "held", "lost", "put again")
	s.foldAll()
	r.lose(keyRow([]byte("lost")), rowKey(etcdrow.Journal))

	s = r.manual()
	s.put("put again", "without a lease")
	must(s.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 7}))
	require.Nil(t, s.get("held"))
	require.NotNil(t, s.get("put again"))
	s.foldAll()
	require.Empty(t, r.rows(etcdrow.Bound))
}
