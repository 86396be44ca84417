package lockwait

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

func as[E error](t *testing.T, c *call) (e E) {
	t.Helper()
	require.True(t, c.ended)
	require.ErrorAs(t, c.err, &e)
	return e
}

func TestTheOldestTransactionWakesAlone(t *testing.T) {
	story(t, Options{}, func(s *store) {
		for _, start := range []uint64{3, 1, 4, 2} {
			s.start(forced(start, "k"))
		}
		for next := uint64(1); next <= 4; next++ {
			before := s.attempts
			s.unlock("k", true)
			s.sleep(2 * write)
			require.Equal(t, next, s.holders["k"])
			require.Equal(t, before+1, s.attempts)
		}
	})
}

func TestANewcomerDoesNotOvertake(t *testing.T) {
	for _, timeout := range []time.Duration{0, Longest} {
		story(t, Options{}, func(s *store) {
			s.start(forced(1, "k"))
			s.world.Go(func() { s.unlock("k", true) })
			s.sleep(write / 2) // the newcomer is next for the latch
			a := forced(2, "k")
			a.Timeout = timeout
			newcomer := s.start(a)
			require.EqualValues(t, 1, s.holders["k"])
			if timeout == 0 {
				require.Equal(t, &Timeout{Locked: as[*Timeout](t, newcomer).Locked}, newcomer.err)
				require.EqualValues(t, 1, as[*Timeout](t, newcomer).Lock.Start)
			}
		})
	}
}

func TestATurnThatIsNotUsedPassesOn(t *testing.T) {
	story(t, Options{}, func(s *store) {
		require.NoError(t, s.lock(context.Background(), forced(100, "other")))
		skips := forced(1, "k")
		skips.skip = true
		s.start(skips)
		s.start(forced(2, "k", "other"))
		s.start(forced(3, "k"))
		s.unlock("k", true)
		s.sleep(2 * write)
		require.EqualValues(t, 3, s.holders["k"])
		require.Equal(t, []uint64{2}, s.waiting())
	})
}

func TestARepeatedRequestDoesNotWaitForItself(t *testing.T) {
	story(t, Options{}, func(s *store) {
		first, second := s.start(forced(1, "k")), s.start(forced(1, "k"))
		s.unlock("k", false)
		s.sleep(3 * write)
		require.True(t, first.ended && second.ended)
		require.NoError(t, errors.Join(first.err, second.err))
	})
}

func TestAfterAConflictTheKeyIsKeptForItsTransaction(t *testing.T) {
	story(t, Options{}, func(s *store) {
		first := s.start(normal(1, "k"))
		s.start(normal(2, "k"))
		s.unlock("k", true)
		s.start(normal(3, "k"))
		as[*percolator.WriteConflict](t, first)
		require.Equal(t, []uint64{2, 3}, s.waiting())
		s.start(normal(1, "k"))
		require.EqualValues(t, 1, s.holders["k"])
	})
}

func TestClientsThatBeginAgainAfterAConflictCostOnePause(t *testing.T) {
	story(t, Options{}, func(s *store) {
		s.start(normal(1, "k"))
		second := s.start(normal(2, "k"))
		s.unlock("k", true)
		s.start(normal(11, "k"))
		s.start(normal(12, "k"))
		s.start(normal(13, "k"))
		require.False(t, second.ended)
		s.sleep(pauseAfterConflict)
		as[*percolator.WriteConflict](t, second)
		require.EqualValues(t, 11, s.holders["k"])

		s.unlock("k", true) // transaction 12 meets a conflict, and returns as 22
		s.sleep(write)
		s.start(normal(22, "k"))
		require.EqualValues(t, 22, s.holders["k"])
		require.Equal(t, []uint64{13}, s.waiting())
	})
}

func TestTimeouts(t *testing.T) {
	for asked, kept := range map[time.Duration]time.Duration{0: 0, 150 * time.Millisecond: 150 * time.Millisecond, time.Hour: Longest} {
		story(t, Options{}, func(s *store) {
			a := forced(1, "k")
			a.Timeout = asked
			c := s.start(a)
			s.sleep(Longest)
			require.Equal(t, kept, c.took)
			require.EqualValues(t, 100, as[*percolator.Locked](t, c).Lock.Start)
			require.Zero(t, as[*Timeout](t, c).Unchanged)
		})
	}
}

func TestATimeoutNamesTheNewestHolderAndItsAge(t *testing.T) {
	story(t, Options{}, func(s *store) {
		s.start(forced(1, "k"))
		c := s.start(forced(2, "k"))
		s.sleep(900*time.Millisecond - 4*write)
		s.unlock("k", true)
		s.sleep(Longest)
		require.EqualValues(t, 1, as[*Timeout](t, c).Lock.Start)
		require.Equal(t, 100*time.Millisecond, as[*Timeout](t, c).Unchanged)
	})
}

func TestLimits(t *testing.T) {
	story(t, Options{Key: Limit{Requests: 2, Bytes: 100}, Store: Limit{Requests: 4, Bytes: 1000}}, func(s *store) {
		require.NoError(t, s.lock(context.Background(), forced(100, "a", "b")))
		for i, c := range []struct {
			key     string
			bytes   int
			refusal string
		}{
			{"k", 1, ""}, {"k", 100, "one key"}, {"k", 1, ""}, {"k", 1, "one key"},
			{"a", 999, "this store"}, {"a", 500, ""}, {"b", 1, ""}, {"b", 1, "this store"},
		} {
			a := forced(uint64(i+1), c.key)
			a.Bytes = c.bytes
			if call := s.start(a); c.refusal == "" {
				require.False(t, call.ended, i)
			} else {
				require.Contains(t, as[*region.Busy](t, call).Reason, c.refusal, i)
			}
		}
	})
}

func TestWaitsEndWithTheirRegionOrStore(t *testing.T) {
	split, stopping := new(region.EpochNotMatch), new(region.Stopping)
	story(t, Options{}, func(s *store) {
		c := s.start(forced(1, "k"))
		s.table.OnLead(2, 0)
		s.sleep(3 * watchInterval)
		require.False(t, c.ended)
		s.table.OnLead(1, 0)
		s.sleep(write)
		as[*region.StaleCommand](t, c)

		c, s.refusal = s.start(forced(1, "k")), split
		s.sleep(watchInterval)
		require.Same(t, split, c.err)

		c, s.refusal = s.start(forced(1, "k")), nil
		s.table.Close(stopping)
		require.Same(t, stopping, s.start(forced(2, "k")).err)
		require.Same(t, stopping, c.err)
		s.requireIdle(t)
	})
}

func TestFirstLocksAndQuickHandOversAreNotReported(t *testing.T) {
	reports := 0
	count := func(context.Context, *waitpb.Report) (*waitpb.Reply, error) {
		reports++
		return new(waitpb.Reply), nil
	}
	story(t, Options{Detect: count}, func(s *store) {
		reports = 0
		a := forced(1, "k")
		a.First = true
		s.start(a)
		s.sleep(2 * Longest)
		for start := range uint64(99) {
			s.world.Go(func() { _ = s.lock(context.Background(), forced(start+1, "k")) })
		}
		for range 99 {
			s.sleep(2 * write)
			s.unlock("k", true)
		}
		require.Zero(t, reports)

		s.start(forced(200, "k"))
		s.sleep(2 * reportPause)
		require.NotZero(t, reports)
	})
}

func TestADeadlockFollowsTheLockToItsNextHolder(t *testing.T) {
	story(t, Options{}, func(s *store) {
		require.NoError(t, s.lock(context.Background(), forced(2, "other")))
		s.start(forced(1, "k"))
		second := s.start(forced(2, "k"))
		last := s.start(forced(1, "other"))
		s.sleep(200 * time.Millisecond)
		require.False(t, last.ended)
		s.unlock("k", true)
		s.sleep(100 * time.Millisecond)
		chain := as[*Deadlock](t, last).Chain
		require.Equal(t, []string{"k", "other"}, []string{string(chain[0].Key), string(chain[1].Key)})
		require.False(t, second.ended)
		require.EqualValues(t, 1, s.counter(t, "flotilla_deadlocks_total"))
	})
}

func TestWithoutTheDetectorADeadlockEndsByItsTimeout(t *testing.T) {
	fails := func(context.Context, *waitpb.Report) (*waitpb.Reply, error) { return nil, errors.New("unavailable") }
	story(t, Options{Detect: fails}, func(s *store) {
		require.NoError(t, s.lock(context.Background(), forced(2, "other")))
		ring := []*call{s.start(forced(2, "k")), s.start(forced(100, "other"))}
		s.sleep(Longest)
		for _, c := range ring {
			as[*Timeout](t, c)
			require.Equal(t, Longest, c.took)
		}
		require.Equal(t, []float64{2, 0}, []float64{s.counter(t, "flotilla_lock_wait_timeouts_total"), s.counter(t, "flotilla_deadlocks_total")})
		require.InDelta(t, 7, s.counter(t, "flotilla_deadlock_detector_failures_total"), 1)
	})
}
