package client

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
)

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

func timestampOf(t time.Time) uint64 { return uint64(t.UnixMilli()) << base.LogicalBits }

func TestAStaleReadStaysRecentWhileTimestampsStandStill(t *testing.T) {
	var c staleClock
	for second := range 60 {
		now, timestamp := noon.Add(time.Duration(second)*time.Second), timestampOf(noon.Add(time.Minute))+uint64(second)
		c.Learn(timestamp, now)
		at, oldest, _ := c.Choose(now, 10*time.Second)
		require.Equal(t, []uint64{timestamp, timestamp}, []uint64{at, oldest})
	}
}

func TestAClientWhoseClockIsBehindReadsAtClosedTimes(t *testing.T) {
	var c staleClock
	now := noon
	for range 4 {
		now = now.Add(time.Second)
		c.Learn(timestampOf(now.Add(time.Hour)), now)
	}
	at, _, _ := c.Choose(now, time.Minute)
	require.Equal(t, timestampOf(now.Add(time.Hour-closedLag)), at)
}
