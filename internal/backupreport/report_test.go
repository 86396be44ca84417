package backupreport

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Schedulers and backup jobs of different releases exchange these bytes.
func TestFieldsArePinned(t *testing.T) {
	r := Report{ID: "id", Time: time.UnixMilli(7).UTC(), Partial: true, Keys: 2, Bytes: 3}
	const fields = "\xc2\xbc\x18\x02id" + "\xc8\xbc\x18\x07" + "\xd0\xbc\x18\x01" + "\xd8\xbc\x18\x02" + "\xe0\xbc\x18\x03"
	require.Equal(t, fields, string(r.Fields()))
	require.Equal(t, r, Of([]byte(fields)))
	require.Equal(t, "/flotilla.Scheduler/ReportBackup", Method)
}

func TestNamesOfHoldsArePinned(t *testing.T) {
	for name, followed := range map[string]bool{"backup-chain-id": false, "backup-follow-id": true} {
		require.Equal(t, name, HoldName("id", followed))
		chain, is := ParseHoldName(name)
		require.Equal(t, []any{"id", followed}, []any{chain, is})
	}
	chain, _ := ParseHoldName("backup-20261229T025642.427Z-6ad8f45c")
	require.Empty(t, chain)
}
