package transfers_test

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

var figures = flag.Bool("figures", false, "measure the accuracy of limits")

// Moving many regions takes as long as their bytes and the limit say, also if they are small. Method:
// both directions are limited, and a fixed number of moves is under way at any time.
func TestFigures(t *testing.T) {
	if !*figures {
		t.Skip("SKIPPED: `make campaign NAME=transfers` runs this")
	}
	for _, x := range []struct{ regions, bytes, rate, atOnce int }{
		{100, 32 << 10, 256 << 10, 4}, {100, 256 << 10, 2 << 20, 4}, {50, 1 << 20, 4 << 20, 4},
		{100, 32 << 10, 1 << 20, 4}, {200, 32 << 10, 1 << 20, 32}, {10, 256 << 10, 256 << 10, 1},
	} {
		t.Run(fmt.Sprintf("%dx%v,%v,%d", x.regions, quantity.Size(x.bytes), quantity.Size(x.rate), x.atOnce), func(t *testing.T) {
			c := start(t, x.regions, x.bytes, func(*node.Config) {})
			began := time.Now()
			c.limit(admin.TransferLimitRequest{BytesPerSecond: new(int64(x.rate)), AtOnce: &x.atOnce})
			t.Logf("all stores have confirmed the limit after %v", time.Since(began).Round(time.Millisecond))
			began = time.Now()
			for _, region := range c.regions {
				wait.Passes(t, func(t *assert.CollectT) {
					copying := 0
					for _, x := range c.list(t).Transfers {
						if x.Stage != admin.StageFinishing { // as the scheduler counts incoming replicas
							copying++
						}
					}
					require.Less(t, copying, x.atOnce)
				})
				c.move(region)
			}
			c.awaitNoTransfer()
			took, predicted := time.Since(began).Seconds(), float64(x.regions*x.bytes)/float64(x.rate)
			t.Logf("took %.1f s, %.2f times the %.1f s that the limit predicts", took, took/predicted, predicted)
			require.Greater(t, took, 0.95*predicted, "the limit was exceeded")
		})
	}
}
