package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

func TestReportedTimesLeaveOutTheGaps(t *testing.T) {
	b, err := bucket.Open(t.Context(), t.TempDir())
	require.NoError(t, err)
	c := &creation{bucket: b}

	hour := func(n int) time.Time { return time.Date(2026, 1, 1, n, 0, 0, 0, time.UTC) }
	at := func(n int) uint64 { return uint64(client.TimestampOf(hour(n))) }
	full, end := Info{Kind: kind.Transactional, Timestamp: at(1)}, client.Timestamp(at(4))
	d := c.details(t.Context(), full, end, layer.Gaps{{After: at(2), Before: at(3)}})
	require.Equal(t, [][2]time.Time{{hour(1), hour(2)}, {hour(3), hour(4)}}, d.Restorable)

	full.Kind = kind.Raw
	require.Empty(t, c.details(t.Context(), full, end, nil).Restorable, "raw keys show no single moment")
}
