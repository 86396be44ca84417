package upgrade_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

func TestTheFourthReleaseKeepsStoredKeys(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShortHistory(t, 1)
	c.run("config", "set", "gc.life-time=7d")

	replace(t, c.Cluster, c.Scheduler, fourth.binary(t))
	c.run("config", "set", "max-store-down-time=1h") // it rewrites the settings
	args := append([]string{"config", "set", "gc.life-time=8d"}, c.Flags()...)
	out, err := exec.CommandContext(c.ctx, current(t), args...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "earlier release")

	replace(t, c.Cluster, c.Scheduler, current(t))
	wait.Passes(t, func(t *assert.CollectT) {
		gc, _, err := c.Admin().GC(c.ctx)
		require.NoError(t, err)
		require.Equal(t, "168h0m0s", gc.LifeTime)
	})
}
