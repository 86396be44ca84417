package election_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func pulsing(o *election.Options) { o.Pulse = true }

// counting counts the sleeps that have begun.
type counting struct {
	*env.Virtual
	sleeps atomic.Int32
}

func (c *counting) Sleep(ctx context.Context, d time.Duration) error {
	c.sleeps.Add(1)
	return c.Virtual.Sleep(ctx, d)
}

// pair returns a leader and a follower that waits. Each has its own clock, so that the leader can
// pause. No lease ever expires.
func pair(t *testing.T, kv storage.KV, leader ...func(*election.Options)) (first term, b *candidate, aClock *env.Virtual, bClock *counting) {
	aClock, bClock = env.NewVirtual(time.Unix(1000, 0), 1), &counting{Virtual: env.NewVirtual(time.Unix(5000, 0), 1)}
	first = campaign(t, kv, aClock, "a", leader...).await(t)
	b = campaign(t, kv, bClock, "b", pulsing, func(o *election.Options) { o.Lease = lease / 3 })
	wait.Until(t, "b knows that a leads", func() bool { return string(b.Leader()) == "a" })
	return first, b, aClock, bClock
}

func TestSilentLeaderIsDeposedAfterItsOwnLease(t *testing.T) {
	kv := storage.NewMemory()
	first, b, _, clock := pair(t, kv, pulsing)
	require.NoError(t, clock.AwaitSleepers(t.Context(), 1))
	clock.Advance(lease - time.Millisecond)
	require.NoError(t, clock.AwaitSleepers(t.Context(), 1))
	require.NoError(t, write(t, kv, first))
	require.EqualValues(t, 1, clock.sleeps.Load())

	clock.Advance(time.Millisecond)
	awaitEnd(t, first)
	require.ErrorIs(t, write(t, kv, first), storage.ErrGuardLost)
	b.stop()
}

func TestPulseRestartsTheWait(t *testing.T) {
	kv := storage.NewMemory()
	first, _, aClock, bClock := pair(t, kv, pulsing)
	for round := range int32(10) {
		wait.Until(t, "b waits again", func() bool { return bClock.sleeps.Load() == round+1 })
		require.NoError(t, aClock.AwaitSleepers(t.Context(), 1))
		bClock.Advance(lease / 3)
		aClock.Advance(lease / 3)
	}
	require.NoError(t, write(t, kv, first))
}

func TestLatePulseKeepsTheLeader(t *testing.T) {
	kv := storage.NewMemory()
	first, _, _, clock := pair(t, kv, pulsing)
	require.NoError(t, clock.AwaitSleepers(t.Context(), 1))
	kv.BeforeCommit(func(storage.Txn) error { // the follower's deletion
		kv.BeforeCommit(nil)
		_, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.PulsePath, storage.EncodeNumber(3000))}})
		return err
	})
	clock.Advance(lease)
	wait.Until(t, "the follower waits again", func() bool { return clock.sleeps.Load() == 2 })
	require.NoError(t, write(t, kv, first))
}

// An older release writes no pulse. That of an earlier leader says nothing about it.
func TestLeaderWithoutAPulseKeepsItsLease(t *testing.T) {
	kv := storage.NewMemory()
	_, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.PulsePath, storage.EncodeNumber(3000))}})
	require.NoError(t, err)
	_, _, _, clock := pair(t, kv)
	require.Never(t, func() bool { return clock.sleeps.Load() > 0 }, 50*time.Millisecond, time.Millisecond)
}

// A lease that is renewed without a pulse must not extend the term: followers do not see it.
func TestTermEndsWithoutAPulse(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(time.Unix(1000, 0), 1)
	l := campaign(t, kv, world, "a", pulsing).await(t)
	kv.BeforeCommit(func(storage.Txn) error { return context.DeadlineExceeded })
	for range 3 {
		require.NoError(t, world.AwaitSleepers(t.Context(), 1))
		world.Advance(lease / 3)
	}
	awaitEnd(t, l)
}

// The term counts from when a renewal was sent. A pause after a slow one would use up the rest.
func TestSlowRenewalDoesNotDelayTheNext(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(time.Unix(1000, 0), 1)
	campaign(t, kv, world, "a", pulsing).await(t)
	var renewals atomic.Int32
	kv.BeforeCommit(func(storage.Txn) error {
		if renewals.Add(1) == 1 {
			world.Advance(lease / 2)
		}
		return nil
	})
	require.NoError(t, world.AwaitSleepers(t.Context(), 1))
	world.Advance(lease / 3)
	wait.Until(t, "the lease is renewed twice", func() bool { return renewals.Load() == 2 })
}
