package admin

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/health"
)

func TestStatusShowsTheLastBackups(t *testing.T) {
	status := func(whole, partial *health.Backup) *clusterStatus {
		return newStatus(7, kind.Raw, &health.Report{Backups: health.Backups{Whole: whole, Partial: partial}}, nil)
	}
	shown := func(whole, partial *health.Backup) string {
		var text strings.Builder
		require.NoError(t, status(whole, partial).print(&text))
		require.NoError(t, json.NewEncoder(&text).Encode(status(whole, partial)))
		return text.String()
	}
	whole := &health.Backup{ID: "a", Time: time.Unix(60, 0).UTC(), Keys: 2, Bytes: 2048, Age: "72h0m0s"}
	partial := &health.Backup{ID: "b", Keys: 1, Bytes: 5, Age: "1m0s"}

	require.NotContains(t, shown(nil, nil), "backup")
	require.Contains(t, shown(whole, partial),
		"\nthe last backup is 72h0m0s old: a, 2 keys, 2KiB.\nthe last backup of a prefix or keyspace is 1m0s old: b, 1 key, 5B.\n")
	require.Contains(t, shown(whole, nil), `"backups":{"whole":{"id":"a","time":"1970-01-01T00:01:00Z","keys":2,"bytes":2048,"age":"72h0m0s"}}`)
	require.Contains(t, shown(nil, partial), "\nno backup of all keys was reported.\n")

	older := *whole
	older.Age = "72h0m1s"
	require.Equal(t, withoutAges(status(whole, nil), nil), withoutAges(status(&older, nil), nil), "--watch prints no mere aging")
	require.NotEqual(t, withoutAges(status(whole, nil), nil), withoutAges(status(partial, nil), nil))
	require.Equal(t, "72h0m0s", whole.Age)
}

func TestTheKeysOfAChainAreThoseOfItsStart(t *testing.T) {
	b := &health.Backup{ID: "19700101T000100.000Z-6ad8f45c", Time: time.Unix(60, 0), Age: "1s"}
	require.Regexp(t, "0 keys, 0B$", describeBackup(b))

	b.Time = b.Time.Add(time.Hour)
	require.Regexp(t, "0 keys, 0B at its start, and all changes since$", describeBackup(b), "from an earlier release")

	b.Changes = new(uint64(100))
	require.Regexp(t, "0 keys, 0B at its start, and 100 changes since$", describeBackup(b))
}
