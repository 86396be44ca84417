package upgrade_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

var pessimistic = client.TxOptions{Pessimistic: true}

// One scheduler of the second release holds pessimistic locks back, whether it leads or not. After
// its upgrade they work under load, and through a restart of every process.
func TestPessimisticLocksWaitForTheLastScheduler(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := startBank(t, second.binary(t), shape{members: 3})
	awaitFormat(t, b.Cluster, b.dir, 3)
	before, last := identities(t, b.Cluster, b.dir), b.Members[2].Role
	b.roll(current(t), b.Stores...)
	b.requireLocksTooEarly()
	b.roll(current(t), b.Members[0].Role, b.Members[1].Role)
	b.roll(second.binary(t), last) // it leads no longer
	b.requireLocksTooEarly()
	b.requireKeyspaceTooEarly(last.Name)
	b.roll(current(t), last)
	b.requireCollection()
	require.Equal(t, before, identities(t, b.Cluster, b.dir), "no byte has changed")

	b.startLocking()
	b.roll(current(t), b.Roles()...)
	b.finish()
	requireRefusedDirectories(t, b.Cluster, second.binary(t), "format 4 is newer than 3")
}

// requireLocksTooEarly asks for pessimistic locks until an upgraded store has responded. Both
// releases must say why they reject them, and keep none.
func (b *bank) requireLocksTooEarly() {
	t := b.t
	t.Helper()
	ctx := within(t, 2*time.Minute)
	for n, upgraded := 0, false; !upgraded; n++ {
		err := persist(func(ctx context.Context) error {
			return b.kv.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
				_, _, err := tx.GetForUpdate(ctx, accountKey(n%accounts))
				return err
			})
		})
		require.NoError(t, ctx.Err(), "no upgraded store has responded: %v", err)
		require.ErrorContains(t, err, "essimistic")
		if upgraded = strings.Contains(err.Error(), "feature level 3"); upgraded {
			t.Log(err)
		}
	}
	now, err := b.kv.Now(ctx)
	require.NoError(t, err)
	for lock, err := range b.kv.Locks(ctx, nil, nil, now) {
		require.NoError(t, err)
		require.False(t, lock.Pessimistic, "%+v", lock)
	}
}

// startLocking adds a teller with pessimistic transactions, and waits until they have raised the level.
func (b *bank) startLocking() {
	b.t.Helper()
	random := rand.New(rand.NewPCG(2, 0))
	b.repeat("pessimistic teller", func(int64) error { return transfer(b.kv, pessimistic, random) })
	b.serve()
	awaitFormat(b.t, b.Cluster, b.dir, 4)
}

// requireFirstLockEndsDowngrades starts a stopped cluster of the second release with this one. After
// one pessimistic transaction, the second release must reject the directories and leave them intact.
func (b *bank) requireFirstLockEndsDowngrades() {
	t := b.t
	t.Helper()
	b.startAll(current(t))
	require.NoError(t, transfer(b.kv, pessimistic, rand.New(rand.NewPCG(2, 0))))
	awaitFormat(t, b.Cluster, b.dir, 4)
	require.Contains(t, status(t, b.Cluster), "feature level 3 is in force.")
	ends(t, startNewStore(t, b.Cluster, second.binary(t), b.dir), "this cluster writes data of level 3")
	require.NoError(t, b.Stop(30*time.Second))
	requireRefusedDirectories(t, b.Cluster, second.binary(t), "format 4 is newer than 3")
	b.startAll(current(t))
	b.check()
}

// auditReplicas takes turns: it audits the accounts on a follower and with a stale read, and expects
// a follower to have every acknowledged message. A store of the second release sends all of these
// reads to the leader.
func (b *bank) auditReplicas(turn int64) error {
	o := client.ViewOptions{Replica: client.Follower}
	if turn%3 == 0 && time.Since(b.opened) > 2*maxStaleness { // or it might not find the accounts
		o.MaxStaleness = maxStaleness
	}
	if turn%3 < 2 {
		return b.audit(o)
	}
	written, newest := b.written[0].Load(), ""
	messages, err := b.read(o, "queue/0/")
	for key := range messages {
		newest = max(newest, key)
	}
	if err == nil && written > 0 && newest < string(messageKey(0, written-1)) {
		err = fmt.Errorf("a follower read ends with %q after %d acknowledged messages", newest, written)
	}
	return err
}

// requireFollowersServe requires that followers serve reads, with and without asking the leader.
func (b *bank) requireFollowersServe() {
	b.t.Helper()
	for _, outcome := range []string{"asked", "closed"} {
		series := fmt.Sprintf("flotilla_txn_replica_reads_total{outcome=%q}", outcome)
		require.Eventually(b.t, func() bool { return sum(b.Stores, series) > 0 }, time.Minute, poll, "%s stays 0", series)
	}
}

// maxStaleness is less than the life of versions.
const maxStaleness = 1500 * time.Millisecond
