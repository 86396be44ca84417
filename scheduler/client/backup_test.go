package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// The fake members have only PD's service.
func TestPDIgnoresAReportOfABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, "a:1").connect("a:1")
		require.NoError(t, c.ReportBackup(t.Context(), extpb.BackupReport{ID: "a", Time: time.Now()}))
	})
}
