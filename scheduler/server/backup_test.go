package server_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/server"
)

func metricsPage(t *testing.T, s *server.Server) string {
	resp, err := http.Get("http://" + s.StatusAddr() + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(text)
}

func TestReportedBackupsSurviveARestart(t *testing.T) {
	t.Parallel()
	conf := config(t.TempDir())
	conf.StatusAddr = "127.0.0.1:0"
	s := start(t, conf)
	c := undecided(t, s.Addr())
	require.Contains(t, metricsPage(t, s), "\nflotilla_scheduler_last_backup_seconds 0\n")

	whole := extpb.BackupReport{ID: "whole", Time: time.Unix(1_700_000_000, 0).UTC(), Keys: 2, Bytes: 3}
	partial := extpb.BackupReport{ID: "partial", Time: time.Now().Truncate(time.Second).Add(-time.Hour), Partial: true}
	require.NoError(t, c.ReportBackup(t.Context(), whole))
	require.NoError(t, c.ReportBackup(t.Context(), partial))
	err := c.ReportBackup(t.Context(), extpb.BackupReport{ID: "future", Time: time.Now().Add(time.Hour)})
	require.ErrorAs(t, err, new(*client.Refused))
	require.ErrorContains(t, err, "ahead of the cluster's")

	check := func() {
		var report health.Report
		_, err = apiOf(t, s).Health(t.Context(), &report)
		require.NoError(t, err)
		shown := report.Backups
		require.Equal(t, &health.Backup{ID: "whole", Time: whole.Time, Keys: 2, Bytes: 3, Age: shown.Whole.Age}, shown.Whole)
		require.Regexp(t, `^1h\dm`, shown.Partial.Age)
		page := metricsPage(t, s)
		require.Contains(t, page, "\nflotilla_scheduler_last_backup_seconds 1.7e+09\n")
		require.Contains(t, page, fmt.Sprintf("\nflotilla_scheduler_last_partial_backup_seconds %g\n", float64(partial.Time.Unix())))
	}
	check()
	stop(t, s)
	s = start(t, conf)
	check()
}
