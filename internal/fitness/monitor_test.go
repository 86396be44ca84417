package fitness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	tick  = 100 * time.Millisecond
	never = time.Hour
)

// until returns how long a monitor takes to report a weakness, if a sync of some length begins in
// each period.
func until(m *Monitor, want Weakness, sync, period time.Duration, others ...Condition) time.Duration {
	for now := time.Duration(0); now < never; now += tick {
		o := Observation{Contact: true, Others: others}
		if now%period < sync {
			o.Sync = now % period
		}
		if m.Tick(o).Weakness() == want {
			return now
		}
	}
	return never
}

func newMonitor() *Monitor { return &Monitor{Interval: tick, StalledAfter: 4 * time.Second} }

func TestASlowDiskIsNoticedWithinSeconds(t *testing.T) {
	const s = time.Second
	assert.Less(t, until(newMonitor(), SlowDisk, 3*s, 3*s, 0, 0), 6*s)
	assert.Less(t, until(newMonitor(), SlowDisk, s, s, 0, 0), 12*s)
	assert.Less(t, until(newMonitor(), SlowDisk, 3*s, 6*s, 0, 0), 12*s, "with pauses")
	assert.Equal(t, 4*s, until(newMonitor(), StalledDisk, never, never, lateSyncs, lateSyncs))

	assert.Equal(t, never, until(newMonitor(), SlowDisk, 3*s, 20*s, 0, 0), "a slow sync now and then")
	assert.Equal(t, never, until(newMonitor(), SlowDisk, 4*tick, 4*tick, 0, 0), "a busy disk")
	assert.Equal(t, never, until(newMonitor(), SlowDisk, 3*s, 3*s, lateSyncs, 0), "most disks are slow")
	assert.Equal(t, never, until(newMonitor(), SlowDisk, 3*s, 3*s), "the only store")
}

func TestADiskStaysSlowUntilItHasBeenFastForAWhile(t *testing.T) {
	m := newMonitor()
	require.Less(t, until(m, SlowDisk, 3*time.Second, 3*time.Second, 0, 0), never)
	require.Equal(t, never, until(m, 0, 3*time.Second, 20*time.Second, lateSyncs, 0))
	require.Less(t, until(m, 0, 0, time.Second, 0, 0), slowFor)
}

func TestStoresOfAnEarlierReleaseDoNotProveThatTheSchedulerRuns(t *testing.T) {
	m := newMonitor()
	for range time.Minute / tick {
		require.Zero(t, m.Tick(Observation{Others: []Condition{0, 0}}))
	}
}
