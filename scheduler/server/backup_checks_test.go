package server_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

func TestAFailedCheckStaysUntilItsLocationPasses(t *testing.T) {
	t.Parallel()
	conf := config(t.TempDir())
	s := start(t, conf)
	c := undecided(t, s.Addr())
	report := func(check extpb.BackupCheck) { require.NoError(t, c.ReportBackupCheck(t.Context(), check)) }
	failures := func() (texts []string) {
		list, _, err := apiOf(t, s).Findings(t.Context())
		require.NoError(t, err)
		for _, f := range list.Findings {
			if f.Code == "backup-check-failed" {
				texts = append(texts, f.Text)
			}
		}
		return texts
	}

	for _, location := range []string{"/damaged", "/mended", "/retired", ""} {
		report(extpb.BackupCheck{Location: location, Host: "a", Fault: "it is damaged"})
	}
	require.Len(t, failures(), 4)
	report(extpb.BackupCheck{Location: "/mended"})
	report(extpb.BackupCheck{Location: "/retired", Forget: true})
	for i := range 20 {
		report(extpb.BackupCheck{Location: fmt.Sprint("/other\x1b", i)})
	}

	stop(t, s)
	s = start(t, conf)
	require.Len(t, failures(), 1, "the next leader knows it")
	require.Contains(t, failures()[0], "/damaged")

	list, _, err := apiOf(t, s).Backups(t.Context())
	require.NoError(t, err)
	require.Len(t, list.Checks, 16)
	require.Equal(t, "/other\ufffd19", list.Checks[0].Location)
}
