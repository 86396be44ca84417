package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/health"
)

func TestAnOlderBackupJobOfAnyKindHoldsCompressionBack(t *testing.T) {
	var jobs backupJobs
	now := time.Unix(1_800_000_000, 0)
	nightly := &health.Backup{Time: now.Add(-23 * time.Hour)}
	last := health.Backups{Whole: nightly, Partial: nightly}

	require.False(t, jobs.hasOlder(health.Backups{}, now))
	require.True(t, jobs.hasOlder(last, now))
	require.False(t, jobs.hasOlder(last, now.Add(3*time.Hour)), "both jobs have ended")

	jobs.note(false, true)
	require.True(t, jobs.hasOlder(last, now), "the job of one keyspace is not upgraded")
	jobs.note(true, true)
	require.False(t, jobs.hasOlder(last, now))
}
