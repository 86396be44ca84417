package server

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func addListed(t *testing.T, l backupList, id string, d extpb.BackupDetails) {
	details, err := json.Marshal(d)
	require.NoError(t, err)
	require.NoError(t, l.add(t.Context(), aged(id, 0), details))
}

func listedIDs(t *testing.T, l backupList, last *health.Backup) (ids []string) {
	shown, err := l.show(t.Context(), last)
	require.NoError(t, err)
	for _, b := range shown {
		ids = append(ids, b.ID)
	}
	return ids
}

func TestBackupListFollowsEachDestination(t *testing.T) {
	r := load(t, storage.NewMemory())
	l := r.list(false)
	addListed(t, l, "far", extpb.BackupDetails{Destination: "s3"})
	for _, id := range []string{"a", "b", "b"} {
		addListed(t, l, id, extpb.BackupDetails{Destination: "disk"})
	}
	addListed(t, r.list(true), "part", extpb.BackupDetails{Destination: "disk", Present: []string{"part"}})
	require.Equal(t, []string{"b", "a", "far"}, listedIDs(t, l, &health.Backup{ID: "b"}))

	addListed(t, l, "c", extpb.BackupDetails{Destination: "disk", Present: []string{"b", "c"}})
	require.Equal(t, []string{"c", "b", "far"}, listedIDs(t, l, nil), "a was pruned")

	require.NoError(t, l.withdraw(t.Context(), "c"))
	require.Equal(t, []string{"far"}, listedIDs(t, l, nil), "b may have vanished too")
	addListed(t, l, "d", extpb.BackupDetails{Destination: "disk", Present: []string{"b", "c", "d"}})
	require.Equal(t, []string{"plain", "d", "b", "far"}, listedIDs(t, l, &health.Backup{ID: "plain"}))
}

func TestBackupListFollowsADirectoryToAnotherPath(t *testing.T) {
	l := load(t, storage.NewMemory()).list(false)
	addListed(t, l, "a", extpb.BackupDetails{Destination: "old"})
	addListed(t, l, "b", extpb.BackupDetails{Destination: "new", Present: []string{"a", "b"}})
	require.Equal(t, []string{"b", "a"}, listedIDs(t, l, nil))

	addListed(t, l, "b", extpb.BackupDetails{Destination: "new", Present: []string{"b"}})
	require.Equal(t, []string{"b"}, listedIDs(t, l, nil), "a was pruned")
}

func TestBackupListIsLimited(t *testing.T) {
	l := load(t, storage.NewMemory()).list(false)
	for _, details := range []string{"{", "{}", `{"destination":"a","restorable":[["noon"]]}`} {
		require.ErrorIs(t, l.add(t.Context(), aged("a", 0), []byte(details)), errInvalidBackupReport)
	}

	d := extpb.BackupDetails{Destination: "disk", Restorable: make([][2]time.Time, maxListedPeriods+3)}
	for i := range maxListedBackups + 1 {
		addListed(t, l, fmt.Sprint(i), d)
	}
	shown, err := l.show(t.Context(), nil)
	require.NoError(t, err)
	require.Len(t, shown, maxListedBackups)
	require.Len(t, shown[0].Restorable, maxListedPeriods)
	require.Equal(t, 3, shown[0].OmittedPeriods)
}

func TestBackupListHasAPinnedFormat(t *testing.T) {
	const periods = `"restorable":[["2026-12-29T01:00:00Z","2026-12-29T02:00:00Z"]]`
	kv := storage.NewMemory()
	details := []byte(`{"destination":"d",` + periods + `}`)
	require.NoError(t, load(t, kv).list(false).add(t.Context(), aged("a", 0), details))

	item, err := kv.Get(t.Context(), "/flotilla/backup/whole_list")
	require.NoError(t, err)
	require.Equal(t, `[{"id":"a","time":"2026-12-29T02:00:00Z","keys":2,"bytes":3,`+periods+`,"destination":"d"}]`,
		string(item.Value))
}
