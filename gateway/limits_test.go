package gateway

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/network"
)

func TestDefaultMemoryFollowsTheMachine(t *testing.T) {
	for machine, want := range map[int64]string{
		0: "1GiB", 128 << 20: "256MiB", 1 << 30: "768MiB", 2 << 30: "1GiB", 24 << 30: "6GiB",
	} {
		assert.Equal(t, want, defaultMemoryLimit(machine).String(), "with %d MiB", machine>>20)
	}
}

func TestDefaultConnectionsFollowMemoryAndFiles(t *testing.T) {
	c := DefaultConfig()
	c.Gateway.MemoryLimit = 1 << 50
	most := connectionLimit(c.Options())
	if descriptors := network.ConnectionLimit(); descriptors > 0 {
		assert.LessOrEqual(t, most+most/8, descriptors, "the spare places fit too")
	}

	c.Gateway.MemoryLimit = leastMemory
	assert.Equal(t, min(4096, most), connectionLimit(c.Options()))
	c.Gateway.MemoryLimit = 3 << 30
	assert.Equal(t, min(12288, most), connectionLimit(c.Options()))
	c.Gateway.MaxConnections = 7
	assert.Equal(t, 7, connectionLimit(c.Options()))
}
