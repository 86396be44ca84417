package etcdstore

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// putRows writes rows as a restore does.
func (r *rig) putRows(rows []client.Pair) {
	tx := must(r.kv.Begin(r.t.Context()))
	for _, row := range rows {
		require.NoError(r.t, tx.Put(row.Key, row.Value))
	}
	require.NoError(r.t, tx.Commit(r.t.Context()))
}

func TestCopiesNeverRepeatRevisions(t *testing.T) {
	r := start(t)
	original := r.manual()
	original.put("folded", "v")
	original.foldAll()
	saved := original.put("unfolded", "v")
	backup := r.rows()
	highest := original.put("lost", "v")

	for _, name := range []string{"first", "second"} {
		restored := r.emptyKeyspace(name)
		s := restored.manual()
		require.ErrorIs(t, errorOf(s.Sync(t.Context())), errNoHistory)

		restored.putRows(backup)
		require.ErrorIs(t, errorOf(s.Txn(t.Context(), create("k", "v"))), errCopied)

		revision := must(Restart(t.Context(), restored.kv))
		require.Greater(t, revision, highest)
		require.Len(t, must(s.Range(t.Context(), allKeys())).Kvs, 2)
		require.Empty(t, must(s.eventsFrom(revision)))
		require.Equal(t, saved, s.get("unfolded").ModRevision)
		require.Equal(t, rpctypes.ErrGRPCCompacted, errorOf(s.eventsFrom(highest+1)))
		require.Equal(t, rpctypes.ErrGRPCCompacted,
			errorOf(s.Range(t.Context(), &pb.RangeRequest{Key: []byte("folded"), Revision: saved})))

		highest = s.put("folded", "new")
		s.foldAndTrim()
		require.Len(t, must(s.eventsFrom(revision)), 1)
		past := must(s.Range(t.Context(), &pb.RangeRequest{Key: []byte("folded"), Revision: revision}))
		require.Equal(t, "v", string(past.Kvs[0].Value))
	}
}

func TestRestartOvertakesARound(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.put("k", "a")

	restarted := make(chan int64, 1)
	s.link.beforeCommit.Store(new(sync.OnceFunc(func() { restarted <- must(Restart(t.Context(), r.kv)) })))
	revision := s.put("k", "b")
	require.Equal(t, <-restarted+1, revision)
	require.Equal(t, revision-1, s.Head().Compacted)
}

func TestStoreNoticesThatItsRowsAreGone(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.put("k", "v")
	must(deleteRows(t.Context(), r.kv, s.latest().base.history.id, nil, rowKey(etcdrow.History)))
	must(r.kv.Txn().Delete(t.Context(), rowKey(etcdrow.History)))

	require.ErrorIs(t, errorOf(s.Txn(t.Context(), create("other", "v"))), errNoHistory)
	require.Empty(t, r.rows())
}

func TestForeignKeysAreRejected(t *testing.T) {
	r := start(t).emptyKeyspace("used")
	must(r.kv.Txn().Put(t.Context(), []byte("key"), []byte("value")))

	require.ErrorIs(t, Create(t.Context(), r.kv), errForeignKeys)
	require.ErrorIs(t, errorOf(BeginImport(t.Context(), r.kv)), errForeignKeys)
	require.ErrorIs(t, errorOf(r.manual().Sync(t.Context())), errNoHistory)
	require.Len(t, r.rows(), 1)
}

func TestVacateOvertakesCreate(t *testing.T) {
	ctx, r := t.Context(), start(t).emptyKeyspace("restored")
	o, link := r.connect(client.Options{})
	vacated := make(chan error, 1)
	link.afterScan.Store(new(sync.OnceFunc(func() { vacated <- Vacate(ctx, r.kv) })))

	require.ErrorIs(t, Create(ctx, o.Client), errRestoring)
	require.NoError(t, <-vacated)
	require.ErrorIs(t, errorOf(BeginImport(ctx, r.kv)), errRestoring)
	require.NoError(t, Vacate(ctx, r.kv))
	require.Len(t, r.rows(), 1)

	r.putRows([]client.Pair{{Key: keyRow([]byte("loaded")), Value: rowValue(nil)}})
	require.True(t, IsUsed(Vacate(ctx, r.kv)))
}

func TestImport(t *testing.T) {
	r := start(t)
	ctx, s := t.Context(), r.manual()
	s.latest()

	abandoned := must(BeginImport(ctx, r.kv))
	require.NoError(t, abandoned.AddKey(ctx, &mvccpb.KeyValue{Key: []byte("abandoned")}))
	require.NoError(t, abandoned.flush(ctx))
	require.ErrorIs(t, errorOf(s.Sync(ctx)), errImporting)
	require.ErrorIs(t, errorOf(Restart(ctx, r.kv)), errImporting)

	i := must(BeginImport(ctx, r.kv))
	require.ErrorIs(t, abandoned.Finish(ctx, 50), errOtherHistory)

	kept := &mvccpb.KeyValue{Key: []byte("k"), Value: []byte("v"), CreateRevision: 5, ModRevision: 90, Version: 3, Lease: -7}
	require.NoError(t, i.AddLease(ctx, kept.Lease, 6000, 3000))
	require.NoError(t, i.AddKey(ctx, kept))
	require.NoError(t, i.AddLease(ctx, 8, 0, 0))
	require.NoError(t, i.AddKey(ctx, &mvccpb.KeyValue{Key: []byte("expired"), ModRevision: 6, Lease: 8}))
	require.NoError(t, i.Finish(ctx, 100))

	require.Equal(t, kept.String(), s.get("k").String())
	require.Nil(t, s.get("abandoned"))
	lease := must(s.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: kept.Lease, Keys: true}))
	require.InDelta(t, 3000, lease.TTL, 300)
	require.Equal(t, [][]byte{kept.Key}, lease.Keys)

	require.Empty(t, must(s.eventsFrom(s.Head().Revision)))
	s.expireAll()
	require.Equal(t, []string{"102 expired >"}, describe(must(s.eventsFrom(101))))
	require.Equal(t, rpctypes.ErrGRPCCompacted, errorOf(s.eventsFrom(100)), "its events were not imported")
	require.ErrorIs(t, errorOf(BeginImport(ctx, r.kv)), errInUse)
}

func TestRestartRejectsAWrongClock(t *testing.T) {
	r := start(t)
	r.Advance(time.Hour)
	require.ErrorContains(t, errorOf(Restart(t.Context(), r.kv)), "correct the clock")
}
