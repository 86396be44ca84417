package serve

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyABusyStoreWithSpareMemoryKeepsMoreGarbage(t *testing.T) {
	for name, c := range map[string]struct {
		live, perSecond, limit uint64 // in MiB
		percent                int
	}{
		"idle":                        {20, 1, 8192, 100},
		"busy":                        {100, 50, 8192, 250},
		"busy with a tiny heap":       {10, 50, 8192, 400},
		"before the first collection": {0, 50, 8192, 400},
		"busy with a large heap":      {1000, 500, 8192, 100},
		"busy with little memory":     {100, 50, 512, 100},
	} {
		require.Equal(t, c.percent, gcPercent(c.live<<20, c.perSecond<<20, c.limit<<20), name)
	}
}
