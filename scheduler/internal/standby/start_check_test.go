package standby

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const lease, anElection, anOutage = 15 * time.Second, 20 * time.Second, time.Hour

// terms runs the terms of one cluster in virtual time.
type terms struct {
	*StartCheck
	t     *testing.T
	kv    storage.KV
	clock *env.Virtual
	stop  func()
}

func newTerms(t *testing.T) *terms {
	s := &terms{t: t, kv: storage.NewMemory(), clock: env.NewVirtual(time.Unix(1e9, 0), 1), stop: func() {}}
	t.Cleanup(func() { s.stop() })
	s.begin(anOutage)
	return s
}

// begin ends the present term, and begins the next after some time.
func (s *terms) begin(withoutLeader time.Duration) {
	s.stop()
	s.clock.Advance(withoutLeader)
	check, err := OpenStartCheck(s.t.Context(), s.kv, s.clock, withoutLeader, lease)
	require.NoError(s.t, err)

	ctx, cancel := context.WithCancel(s.t.Context())
	var loop sync.WaitGroup
	loop.Go(func() { check.Run(ctx) })
	s.StartCheck, s.stop = check, func() {
		cancel()
		loop.Wait()
	}
	s.pass(0)
}

// pass returns when Run has done all that is due.
func (s *terms) pass(d time.Duration) {
	s.clock.Advance(d)
	require.NoError(s.t, s.clock.AwaitSleepers(s.t.Context(), 1))
}

func (s *terms) report(hasChecked bool) { require.NoError(s.t, s.hear(s.t.Context(), hasChecked)) }

func (s *terms) chosen() bool { return s.AddTo(new(keyspace.Catalog)).CheckSite() == nil }

func TestASiteWaitsForItsFollowerOnlyAfterAnOutage(t *testing.T) {
	s := newTerms(t)
	require.True(t, s.chosen(), "the site has no follower")
	s.report(false)
	require.True(t, s.chosen(), "the site has just got a follower")
	s.begin(anElection)
	require.True(t, s.chosen())

	s.begin(anOutage)
	require.False(t, s.chosen())
	s.report(false)
	require.False(t, s.chosen(), "the follower cannot read its URL")
	s.begin(anElection)
	require.False(t, s.chosen(), "a second election must not skip the check")

	s.report(true)
	require.True(t, s.chosen())
	s.begin(anElection)
	require.True(t, s.chosen())
}

func TestASiteDoesNotWaitForEver(t *testing.T) {
	s := newTerms(t)
	s.report(true)
	s.begin(2 * forgetAfter)
	s.pass(checkTimeout - time.Second)
	require.False(t, s.chosen())
	s.pass(time.Second)
	require.True(t, s.chosen())
	s.begin(anElection)
	require.True(t, s.chosen())

	s.pass(forgetAfter + checkTimeout)
	s.begin(anOutage)
	require.True(t, s.chosen(), "the follower was removed")
}
