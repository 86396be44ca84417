package deadlines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/tests/sim"
)

func TestWithMonotonic(t *testing.T) {
	before := withMonotonic(sim.Epoch, time.Second)
	after := withMonotonic(sim.Epoch.Add(-time.Hour), 3*time.Second)

	assert.Equal(t, 2*time.Second, after.Sub(before))
	assert.Equal(t, sim.Epoch.Add(-time.Hour).UnixNano(), after.UnixNano())
}
