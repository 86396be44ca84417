package upgrade_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A cluster of the third release uses all its feature levels while it is upgraded, and downgraded
// again. A short run downgrades one scheduler and one store.
func TestRollingUpgradeFromTheThirdReleaseAndBack(t *testing.T) {
	t.Parallel()
	for _, s := range []shape{{}, {members: 3, tls: true, engine: "pebble"}} {
		t.Run(s.String(), func(t *testing.T) {
			if s != (shape{}) {
				skipIfShort(t)
			}
			t.Parallel()
			b := startBank(t, *third, s)
			b.startLocking()
			b.gainKeyspace()
			b.startDeletingRanges()
			b.requireWatchSeesDeletions()
			before := identities(t, b.Cluster, b.dir)

			roles := b.Roles()
			for _, role := range roles {
				b.roll(current(t), role)
				b.requireWatchSeesDeletions()
			}
			b.requireOneRound(b.Stores)
			b.requireCollection()

			if testing.Short() {
				roles = roles[:2]
			}
			b.roll(*third, roles...)
			b.requireWatchSeesDeletions()
			require.Equal(t, before, identities(t, b.Cluster, b.dir), "no byte has changed")
			b.finish()
		})
	}
}
