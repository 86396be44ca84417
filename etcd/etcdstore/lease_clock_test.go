package etcdstore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const twoHours = 7200

// left returns the seconds that leases have after a round and a step of the expiry.
func (s *testStore) left(ids ...int64) (seconds []int64) {
	s.latest()
	s.expireNow()
	for _, id := range ids {
		seconds = append(seconds, s.secondsLeft(id))
	}
	return seconds
}

// A lease of 20 seconds gets a reserve, and one of 600 seconds does not.
func TestJumpOfTheDateChangesNoLease(t *testing.T) {
	r, clock := start(t), newStoppedClock()
	s := clock.manual(r, 0).takeOver()
	renewed, short, long := s.grant(20), s.grant(20), s.grant(600)

	clock.seconds.Add(10)
	clock.stepped.Add(twoHours)
	require.Equal(t, []int64{10, 10, 590}, s.left(renewed, short, long))
	require.EqualValues(t, 20, s.renew(renewed))

	commits := s.Stats().Commits
	require.Equal(t, []int64{20, 10, 590}, s.left(renewed, short, long))
	require.Equal(t, commits, s.Stats().Commits, "the deadlines are stored once")

	clock.seconds.Add(12)
	clock.stepped.Add(twoHours)
	require.Equal(t, []int64{8, 0, 578}, s.left(renewed, short, long))

	// This gateway has not seen the jumps.
	require.Equal(t, []int64{8 + 3, 578 + 3}, clock.manual(r, 0).takeOver().left(renewed, long))
}

func TestSequencerDiesInAJumpOfTheDate(t *testing.T) {
	r, clock := start(t), newStoppedClock()
	first, next := clock.manual(r, 0).takeOver(), clock.manual(r, 0)
	short, long := first.grant(20), first.grant(600)
	next.latest()

	clock.stepped.Add(twoHours)
	require.Equal(t, []int64{20, 600}, next.left(short, long), "by the stored deadlines")
	require.Equal(t, []int64{20, 600}, next.takeOver().left(short, long))

	clock.seconds.Add(22)
	require.Equal(t, []int64{0, 578}, next.left(short, long))
}

func TestTakeoverLongAfterAJumpProlongsNoLease(t *testing.T) {
	r, clock := start(t), newStoppedClock()
	first, next := clock.manual(r, 0).takeOver(), clock.manual(r, 0)
	long := first.grant(600)
	next.latest()

	clock.seconds.Add(400)
	clock.stepped.Add(twoHours)
	require.Equal(t, []int64{200}, first.left(long))
	next.latest()

	clock.seconds.Add(100)
	require.Equal(t, []int64{100 + 3}, next.takeOver().left(long))
}

// Timestamps stand still after the date was set back.
func TestStandingTimestampsKeepNoLeaseAlive(t *testing.T) {
	r, clock := start(t), newStoppedClock()
	pass := func(seconds int64) {
		clock.seconds.Add(seconds)
		clock.stepped.Add(-seconds)
	}
	s := clock.manual(r, 0).takeOver()
	before, renewed := s.grant(61), s.grant(61)

	pass(40)
	require.Equal(t, []int64{21, 21}, s.left(before, renewed))
	after := s.grant(61)
	require.EqualValues(t, 61, s.renew(renewed))

	pass(23)
	require.Equal(t, []int64{0, 38, 38}, s.left(before, renewed, after))

	next := clock.manual(r, 0).takeOver()
	require.Equal(t, []int64{61, 61}, next.left(renewed, after))
	pass(63)
	require.Equal(t, []int64{0, 0}, next.left(renewed, after))
}

func TestDateOfAGatewayDoesNotMatter(t *testing.T) {
	r, clock := start(t), newStoppedClock()
	s := clock.manual(r, 0).takeOver()
	for _, dateError := range []time.Duration{2 * time.Hour, -2 * time.Hour, 2 * time.Hour, 0} {
		id := s.grant(600)
		clock.seconds.Add(100)

		s = clock.manual(r, dateError)
		require.Equal(t, []int64{500}, s.left(id))
		require.Equal(t, []int64{500 + 3}, s.takeOver().left(id))

		clock.seconds.Add(505)
		require.Equal(t, []int64{0}, s.left(id))
	}
}

func TestRealTimestampsJump(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.grant(600)

	r.Advance(time.Hour)
	require.Empty(t, s.due())
	require.Empty(t, s.due())

	r.Advance(610 * time.Second)
	s.skew.Add(int64(610 * time.Second))
	require.Len(t, s.due(), 1)
}

func TestElectionAmongTheSchedulersIsNoJump(t *testing.T) {
	clock := newStoppedClock()
	c := leaseClock{now: clock.now, timeOf: clock.timeOf}
	for _, lead := range []int64{0, 3, 0, 3} {
		clock.seconds.Add(3)
		clock.stepped.Store(lead)
		c.observe(0, clock.now())
		require.Zero(t, c.lastJump())
	}

	clock.stepped.Add(3)
	c.observe(0, clock.now())
	require.NotZero(t, c.lastJump(), "small steps add up")
}
