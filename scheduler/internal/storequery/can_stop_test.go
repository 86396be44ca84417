package storequery

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/scheduler/health"
)

func TestAWeakStoreDoesNotStandInForOneThatStops(t *testing.T) {
	report := &health.Report{Stores: []health.Store{
		{ID: 1, State: health.Up},
		{ID: 2, State: health.Up, DiskStalled: true},
		{ID: 3, State: health.Up, NoScheduler: true},
		{ID: 4, State: health.Up, DiskFull: true},
		{ID: 5, State: health.Up, DiskFull: true},
	}}

	want := map[uint64]string{2: "has a stalled disk", 3: "does not reach the scheduler"}
	assert.Equal(t, want, storeProblems(report, 5), "a full store must be able to restart with a larger disk")

	want[4], want[5] = "has a full disk", "has a full disk"
	assert.Equal(t, want, storeProblems(report, 1))
}
