package deadlines_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/tests/rig"
)

// A store and a gateway on one host share their wrong date, so the client's bound does not help.
func TestAHostThatIsAheadOrBehindKeepsTheClustersTime(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the hosts need several loopback addresses")
	}
	t.Parallel()

	for _, shift := range []time.Duration{-time.Hour, time.Hour} {
		clock := shiftedClock{env.Real(), shift}
		c := rig.Start(t, rig.Options{AdjustStore: func(_ int, o *node.Options) {
			o.Host.Clock = clock
			o.Config.Server.Addr = "127.4.0.1:0"
		}})
		kv := rig.Plaintext(t, c.Endpoints()...).KV(client.Options{Env: clock})

		wait.Passes(t, func(collect *assert.CollectT) {
			put(t, kv, "key", "", 2*time.Hour)
			require.WithinDuration(collect, time.Now().Add(2*time.Hour), entries(t, kv)[0].Deadline, 10*time.Minute, "%v", shift)
		})
		put(t, kv, "key", "", time.Millisecond)
		waitForKeys(t, kv, 0)
	}
}
