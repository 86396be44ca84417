package clustertime

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

const hour, second = time.Hour, time.Second

func TestAgree(t *testing.T) {
	type dates = []time.Duration // like all times of the table, they count from noon
	for name, c := range map[string]struct {
		running time.Duration
		dates   dates
		hosts   int
		want    time.Duration
		basis   Basis
	}{
		"one of three is ahead":              {0, dates{2 * hour, 0, second}, 3, second, Majority},
		"one of three is behind":             {0, dates{-2 * hour, 0, second}, 3, 0, Majority},
		"all have jumped":                    {0, dates{hour, hour, hour}, 3, hour, Majority},
		"most are set back":                  {hour, dates{0, 0, hour}, 3, 0, Majority},
		"a start while one host is down":     {-8 * hour, dates{0, 0}, 3, 0, Majority},
		"a single host wakes":                {0, dates{8 * hour}, 1, 8 * hour, Majority},
		"no other host answers":              {0, dates{2 * hour}, 3, 0, Unconfirmed},
		"one of two hosts is down":           {0, dates{2 * hour}, 2, 0, Unconfirmed},
		"half of the hosts are wrong":        {0, dates{2 * hour, 2 * hour}, 4, 0, Unconfirmed},
		"one of two is ahead":                {0, dates{2 * hour, 0}, 2, 0, Disputed},
		"one of two is behind":               {0, dates{-2 * hour, 0}, 2, 0, Disputed},
		"one of two is a little behind":      {0, dates{-20 * second, 0}, 2, 0, Disputed},
		"a start, and one of two is ahead":   {-8 * hour, dates{2 * hour, 0}, 3, 0, Disputed},
		"a start, and one of two is reset":   {-8 * hour, dates{-9000 * hour, 0}, 3, 0, Disputed},
		"a recovery, and one of two is fast": {10 * second, dates{2 * hour, 0}, 2, 10 * second, Disputed},
		"two are behind in different ways":   {0, dates{-hour, -2 * hour}, 3, 0, Disputed},
	} {
		var reported []time.Time
		for _, d := range c.dates {
			reported = append(reported, noon.Add(d))
		}
		got, basis := Agree(noon.Add(c.running), reported, c.hosts)
		require.Equal(t, c.want, got.Sub(noon), name)
		require.Equal(t, c.basis, basis, name)
	}
}

// One of several hosts has any date, and any of them are down. Noon is the true time.
func TestOneWrongDateNeverMovesTheTimeAhead(t *testing.T) {
	for seed := range uint64(5000) {
		r := rand.New(rand.NewPCG(seed, 0))
		span := func() time.Duration { return time.Duration(r.Int64N(int64(second) << r.IntN(25))) }

		hosts, running := 2+r.IntN(6), noon.Add(-span())
		ahead, behind := span(), span()
		dates := []time.Time{noon.Add(ahead - behind)}
		for range r.IntN(hosts) {
			dates = append(dates, noon)
		}

		got, _ := Agree(running, dates, hosts)
		require.False(t, got.After(noon), "seed %d", seed)
		require.False(t, got.Before(running.Add(-Tolerance)), "seed %d", seed)
		if right := len(dates) - 1; 2*right > hosts {
			require.Equal(t, noon, got, "seed %d", seed)
		}
	}
}

func TestClockReplacesOnlyAWrongDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Clock
		wrong := noon.Add(2 * hour)
		require.Equal(t, wrong, c.Correct(wrong), "the cluster's time is unknown")

		c.Receive(noon, time.Time{}, Tolerance)
		require.Equal(t, wrong, c.Correct(wrong), "the response was delayed")

		c.Receive(noon, time.Time{}, 0)
		time.Sleep(forgetAfter) //sleep: the clock is synctest's
		c.Receive(time.Time{}, time.Time{}, 0)
		now := noon.Add(forgetAfter)
		require.Equal(t, now, c.Correct(wrong))
		require.Equal(t, now, c.Correct(noon))
		require.Equal(t, now.Add(second), c.Correct(now.Add(second)))

		time.Sleep(second) //sleep: the clock is synctest's
		c.Receive(time.Time{}, time.Time{}, 0)
		require.Equal(t, wrong, c.Correct(wrong), "the scheduler no longer sends its time")
	})
}

func TestDeadlinesCountFromTheLaterTimeInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Clock
		c.Receive(noon, time.Time{}, 0)
		require.Equal(t, noon, c.DeadlineBase(noon.Add(hour)), "the date was wrong from the start")
		require.Equal(t, noon, c.DeadlineBase(noon.Add(-hour)))

		require.Equal(t, noon.Add(hour), c.DeadlineBase(noon.Add(hour)), "the other hosts may have jumped too")
		time.Sleep(jumpGracePeriod) //sleep: the clock is synctest's
		now := noon.Add(jumpGracePeriod)
		require.Equal(t, now, c.DeadlineBase(now.Add(hour)))

		c.Receive(now, now.Add(2*hour), 0)
		require.Equal(t, now.Add(2*hour), c.DeadlineBase(now), "the scheduler has guessed")
		require.Equal(t, now, c.Correct(now.Add(2*hour)))
		c.Receive(now, time.Time{}, 0)
		require.Equal(t, now, c.DeadlineBase(now))
	})
}
