package upgrade_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/tests/upgrade"
)

// A cluster at level 8 is upgraded to a release of level 10, whose stores ask for that level all the
// time.
func TestRollingUpgradeToTheNextLevel(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	next := *later
	if next == "" {
		var err error
		next, err = upgrade.BuildLater(t.TempDir())
		require.NoError(t, err)
	}
	b := startBank(t, current(t), shape{members: 3})
	requireLevel := func(want uint64) {
		t.Helper()
		config, err := b.scheduler.GetClusterConfig(within(t, time.Minute))
		require.NoError(t, err)
		require.Equal(t, want, kind.InForce(config.XXX_unrecognized))
	}
	b.startLocking()
	b.gainKeyspace()
	b.startDeletingRanges()
	b.requireWatchSeesDeletions()
	b.requireExpiry()
	awaitFormat(t, b.Cluster, b.dir, releasedFormat)
	before := identities(t, b.Cluster, b.dir)
	roles := b.Roles()
	upgraded, last := b.Stores[:2], b.Stores[2]

	// One store holds level 10 back, whether it runs or not. The others keep all of level 8.
	b.roll(next, roles[:len(roles)-1]...)
	require.NoError(t, last.Stop(30*time.Second))
	b.requireOneRound(upgraded)
	b.requireCollection()
	run(t, b.Cluster, last, current(t))
	require.NoError(t, last.WaitReady(within(t, time.Minute)))
	require.NoError(t, b.WaitCaughtUp(within(t, time.Minute)))
	awaitLog(t, upgraded, "feature level is not in force: upgrade")
	requireLevel(8)
	b.requireWatchSeesDeletions()
	require.Equal(t, before, identities(t, b.Cluster, b.dir), "no byte has changed")
	b.roll(current(t), upgraded[0]) // it can still go back
	b.roll(next, upgraded[0])

	b.roll(next, last)
	awaitFormat(t, b.Cluster, b.dir, 11)
	requireLevel(10)
	b.requireOneRound(b.Stores)
	b.finish()

	requireRefusedDirectories(t, b.Cluster, current(t), "format 11 is newer than 10")
	startAll(t, b.Cluster, next)
	requireLevel(10)
	b.check()
	b.requireCollection()
	ends(t, startNewStore(t, b.Cluster, current(t), b.dir), "this cluster writes data of level 10")
}
