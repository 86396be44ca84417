package server

import (
	"context"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

var now = time.Date(2026, 12, 29, 2, 0, 0, 0, time.UTC)

func load(t *testing.T, kv storage.KV) *lastBackups {
	r, err := loadLastBackups(t.Context(), kv, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	return r
}

func aged(id string, age time.Duration) extpb.BackupReport {
	return extpb.BackupReport{ID: id, Time: now.Add(-age), Keys: 2, Bytes: 3}
}

func TestTheNewestBackupOfEachKindIsKept(t *testing.T) {
	kv := storage.NewMemory()
	r := load(t, kv)
	require.Zero(t, r.Show(now))
	partial := aged("prefix", time.Minute)
	partial.Partial = true
	for _, report := range []extpb.BackupReport{aged("old", 9*time.Hour), partial, aged("new", time.Hour), aged("late", 2*time.Hour)} {
		require.NoError(t, r.Add(t.Context(), report, nil, now, now))
	}
	shown := r.Show(now)
	require.Equal(t, []string{"new", "1h0m0s", "prefix", "1m0s"}, []string{shown.Whole.ID, shown.Whole.Age, shown.Partial.ID, shown.Partial.Age})
	require.Equal(t, shown, load(t, kv).Show(now), "the next leader shows the same")

	item, err := kv.Get(t.Context(), "/flotilla/backup/whole")
	require.NoError(t, err)
	require.Equal(t, `{"id":"new","time":"2026-12-29T01:00:00Z","keys":2,"bytes":3}`, string(item.Value))
}

func TestInvalidBackupReportsAreRejected(t *testing.T) {
	r := load(t, storage.NewMemory())
	for _, report := range []extpb.BackupReport{
		aged("", 0), aged(strings.Repeat("a", 129), 0), aged("a\x1b[2J", 0), aged("a\n", 0), aged("a", -2*time.Minute),
		{ID: "a"}, {ID: "a", Time: time.UnixMilli(math.MaxInt64)}, extpb.GetClusterConfigRequest(nil).BackupReport(),
	} {
		require.ErrorIs(t, r.Add(t.Context(), report, nil, now, now), errInvalidBackupReport, "%+v", report)
	}
	require.Zero(t, r.Show(now))

	require.NoError(t, r.Add(t.Context(), aged("a", -time.Second), nil, now, now), "clocks differ a little")
	require.Equal(t, now, r.Show(now).Whole.Time)
}

// racing runs another write between the read and the first commit.
type racing struct {
	storage.KV
	other func()
}

func (kv *racing) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	if other := kv.other; other != nil {
		kv.other = nil
		other()
	}
	return kv.KV.Commit(ctx, txn)
}

func TestASlowReportDoesNotUndoANewerOne(t *testing.T) {
	kv := &racing{KV: storage.NewMemory()}
	r := load(t, kv)
	kv.other = func() { require.NoError(t, r.Add(t.Context(), aged("new", time.Minute), nil, now, now)) }
	require.NoError(t, r.Add(t.Context(), aged("slow", time.Hour), nil, now, now))
	require.Equal(t, "new", load(t, kv).Show(now).Whole.ID)
}

func TestAReportThatWasNotStoredIsNotShown(t *testing.T) {
	kv := storage.NewMemory()
	r := load(t, kv)
	kv.BeforeCommit(func(storage.Txn) error { return storage.ErrGuardLost })
	require.ErrorIs(t, r.Add(t.Context(), aged("a", 0), nil, now, now), storage.ErrGuardLost)
	require.Zero(t, r.Show(now))
}

func TestAnInvalidStoredBackupIsReplaced(t *testing.T) {
	kv := storage.NewMemory()
	require.NoError(t, storage.Replace(t.Context(), kv, storage.Put(storage.BackupPath, []byte("{"))))
	r := load(t, kv)
	require.Zero(t, r.Show(now))
	require.NoError(t, r.Add(t.Context(), aged("a", 0), nil, now, now))
	require.Equal(t, "a", load(t, kv).Show(now).Whole.ID)
}

func TestBackupsAgeWhileTimestampsStandStill(t *testing.T) {
	kv := storage.NewMemory()
	r, ahead := load(t, kv), now.AddDate(0, 0, 30)
	require.NoError(t, r.Add(t.Context(), extpb.BackupReport{ID: "wrong-clock", Time: ahead}, nil, ahead, ahead))
	require.Empty(t, r.Show(now).Whole.Age)

	for night, id := range []string{"first", "second"} {
		clock := now.AddDate(0, 0, night)
		require.NoError(t, r.Add(t.Context(), extpb.BackupReport{ID: id, Time: ahead}, nil, ahead, clock))
		for _, leader := range []*lastBackups{r, load(t, kv)} {
			shown := leader.Show(clock.Add(time.Hour)).Whole
			require.Equal(t, []string{id, "1h0m0s"}, []string{shown.ID, shown.Age})
		}
	}
}

func TestOnlyTheLastBackupCanBeWithdrawn(t *testing.T) {
	kv := storage.NewMemory()
	r := load(t, kv)
	withdrawal := func(id string, partial bool) extpb.BackupReport {
		fields := extpb.BackupWithdrawal(id, partial)
		return fields.BackupReport()
	}
	require.NoError(t, r.Add(t.Context(), aged("a", time.Hour), nil, now, now))
	require.NoError(t, r.Withdraw(t.Context(), withdrawal("b", false)))
	require.NoError(t, r.Withdraw(t.Context(), withdrawal("a", true)))
	require.Equal(t, "a", r.Show(now).Whole.ID)

	require.NoError(t, r.Withdraw(t.Context(), withdrawal("a", false)))
	require.Zero(t, r.Show(now))
	require.Zero(t, load(t, kv).Show(now))
	require.ErrorIs(t, r.Add(t.Context(), withdrawal("a", false), nil, now, now), errInvalidBackupReport, "as in an earlier release")

	require.NoError(t, r.Add(t.Context(), aged("older", 2*time.Hour), nil, now, now))
	require.Equal(t, "older", r.Show(now).Whole.ID)
}
