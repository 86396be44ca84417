package upgrade_test

import (
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

// A cluster of the third release uses all its feature levels while it is upgraded, and downgraded
// again. A short run downgrades one scheduler and one store. A second upgrade takes the stores
// first. Deadlines and kinds of keyspaces are rejected until it is complete, and then end the
// ability to downgrade.
func TestRollingUpgradeFromTheThirdReleaseAndBack(t *testing.T) {
	t.Parallel()
	for _, s := range []shape{{}, {members: 3, tls: true, engine: "pebble"}} {
		t.Run(s.String(), func(t *testing.T) {
			if s != (shape{}) {
				skipIfShort(t)
			}
			t.Parallel()
			b := startBank(t, third.binary(t), s)
			b.startLocking()
			b.gainKeyspace()
			b.startDeletingRanges()
			b.requireWatchSeesDeletions()
			before := identities(t, b.Cluster, b.dir)

			roles := b.Roles()
			for _, role := range roles {
				b.requireLevel6TooEarly()
				b.roll(current(t), role)
				b.requireWatchSeesDeletions()
			}
			b.requireOneRound(b.Stores)
			b.requireCollection()

			if testing.Short() {
				roles = roles[:2]
			}
			b.roll(third.binary(t), roles...)
			b.requireWatchSeesDeletions()
			require.Equal(t, before, identities(t, b.Cluster, b.dir), "no byte has changed")

			for _, role := range slices.Backward(roles) {
				b.requireLevel6TooEarly()
				b.roll(current(t), role)
			}
			require.Contains(t, status(t, b.Cluster), "feature level 5 is in force.")

			b.requireExpiry(fourthFormat)
			b.gainKind()
			b.serve()
			require.Contains(t, status(t, b.Cluster), "feature level 6 is in force.")
			ends(t, startNewStore(t, b.Cluster, third.binary(t), b.dir), "this cluster writes data of level 6")
			b.finish()
			requireRefusedDirectories(t, b.Cluster, third.binary(t), "format 7 is newer than 6")
		})
	}
}

// requireLevel6TooEarly requires that the features of that level are rejected. A short run checks
// that only when a single process has the third release.
func (b *bank) requireLevel6TooEarly() {
	b.t.Helper()
	older := 0
	for _, role := range b.Roles() {
		if role.Path == third.path() {
			older++
		}
	}

	if older == 1 || !testing.Short() {
		b.requireDeadlineTooEarly()
		b.requireKindTooEarly()
		b.requireZonesTooEarly()
	}
}

// requireZonesTooEarly requires that leader-zones is rejected while one of several schedulers would
// ignore it.
func (b *bank) requireZonesTooEarly() {
	b.t.Helper()
	if !slices.ContainsFunc(b.Members, func(m *process.Member) bool { return m.Path == third.path() }) {
		return
	}

	args := append([]string{"config", "set", "leader-zones=a"}, b.Flags()...)
	out, err := exec.CommandContext(within(b.t, time.Minute), current(b.t), args...).CombinedOutput()
	require.Error(b.t, err, "%s", out)
	require.Contains(b.t, string(out), "leader-zones")
	b.t.Logf("%s", out)
}
