package upgrade_test

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A transactional cluster of the second release is upgraded while it deletes and collects. Its
// stores compact, except in a short run, and then all processes go back. Neither reads on followers
// nor a range deletion, a pessimistic lock, a keyspace or a watch before the last store is upgraded
// may prevent that. After another upgrade, the first of these does.
func TestRollingUpgradeFromTheSecondReleaseAndBack(t *testing.T) {
	t.Parallel()
	richest := shape{members: 3, tls: true}
	for _, s := range []shape{richest, {}, {engine: "pebble"}} {
		t.Run(s.String(), func(t *testing.T) {
			if s != richest {
				skipIfShort(t)
			}
			t.Parallel()
			b := startBank(t, second.binary(t), s)
			b.startDeletingRanges()
			awaitFormat(t, b.Cluster, b.dir, 3)
			before := identities(t, b.Cluster, b.dir)
			roles := b.Roles()
			b.roll(current(t), roles[:len(roles)-1]...)
			b.requireLocksTooEarly()
			b.requireWatchTooEarly()
			b.requireKeyspaceTooEarly(b.nameOf(roles[len(roles)-1]))
			b.requireCollection()
			b.deleteRanges(false)
			b.roll(current(t), roles[len(roles)-1])
			b.requireOneRound(b.Stores)
			b.requireCollection()
			b.requireFollowersServe()
			if !testing.Short() {
				b.compact()
			}
			b.roll(second.binary(t), roles...)
			b.requireOneRound(b.Stores)
			b.requireCollection()
			require.Equal(t, before, identities(t, b.Cluster, b.dir), "no byte has changed")

			if s.engine == "pebble" {
				b.finish()
				b.requireFirstLockEndsDowngrades()
				return
			}
			b.roll(current(t), roles...)
			b.gainKeyspace()
			level := 4
			if s == richest {
				b.requireWatchSeesDeletions()
				level = 5
			}
			if !testing.Short() {
				b.roll(current(t), roles...)
			}
			b.requireNoDowngrade(level)
		})
	}
}

// requireNoDowngrade requires that a level above 3 is in force, and stops the cluster. The second
// release must then reject the directories and leave them intact.
func (b *bank) requireNoDowngrade(level int) {
	t := b.t
	t.Helper()
	require.Contains(t, status(t, b.Cluster), fmt.Sprintf("feature level %d is in force.", level))
	require.NoError(t, transfer(b.kv, pessimistic, rand.New(rand.NewPCG(2, 0))), "it includes level 3")
	ends(t, startNewStore(t, b.Cluster, second.binary(t), b.dir), fmt.Sprint("this cluster writes data of level ", level))
	b.finish()
	requireRefusedDirectories(t, b.Cluster, second.binary(t), fmt.Sprintf("format %d is newer than 3", level+1))
	if !testing.Short() {
		b.startAll(current(t))
		b.check()
	}
}

// A raw cluster of the second release is upgraded while its values expire, and goes back.
func TestRawRollingUpgradeFromTheSecondReleaseAndBack(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, s := range []shape{{members: 3, tls: true}, {engine: "pebble"}} {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			r := startRolling(t, second.binary(t), s)
			awaitFormat(t, r.Cluster, r.dir, 3)
			r.before = identities(t, r.Cluster, r.dir)
			for range 2 {
				for _, role := range r.Roles() {
					r.swap(role)
				}
				require.Eventually(t, func() bool {
					return sum(r.Stores, `flotilla_gc_deleted_rows_total{garbage="expired"}`) > 0
				}, time.Minute, poll, "no store has deleted an expired value since its start")
			}
			requireSwept(t, r.Cluster, r.dir, r.endLoad())
			require.Equal(t, r.before, identities(t, r.Cluster, r.dir), "no byte has changed")
		})
	}
}

// compact compacts all stores together, because each may wait a minute for pebble's value files.
func (b *bank) compact() {
	t := b.t
	stores, err := b.scheduler.GetAllStores(within(t, time.Minute))
	require.NoError(t, err)
	var compactions sync.WaitGroup
	for _, store := range stores {
		compact := exec.CommandContext(within(t, 2*time.Minute), current(t), append([]string{"store", "compact", fmt.Sprint(store.Id)}, b.Flags()...)...)
		compactions.Go(func() {
			out, err := compact.CombinedOutput()
			assert.NoError(t, err, "%s", out)
		})
	}
	compactions.Wait()
}
