package clustertime

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// leader drives an Agreement. All its times are offsets from the true time.
type leader struct {
	*Agreement
	others  []string
	elapsed time.Duration
	ahead   time.Duration // the error of the leader's date
}

func newLeader(start, ahead time.Duration, others ...string) *leader {
	l := &leader{others: others, ahead: ahead}
	l.Agreement = NewAgreement(l.date(start), l.own())
	l.Decide(l.others, l.own())
	return l
}

func (l *leader) date(offset time.Duration) time.Time { return noon.Add(l.elapsed + offset) }

func (l *leader) own() Reading { return Reading{date: l.date(l.ahead), taken: noon.Add(l.elapsed)} }

func (l *leader) hear(host string, date time.Time) {
	l.Observe(host, date, l.own())
	l.Decide(l.others, l.own())
}

func (l *leader) requireBounds(t *testing.T, earliest, latest time.Duration) {
	t.Helper()
	first, last := l.Bounds(l.own())
	require.Equal(t, []time.Duration{earliest, latest}, []time.Duration{first.Sub(l.date(0)), last.Sub(l.date(0))})
}

func TestAMajorityOutvotesTheLeader(t *testing.T) {
	l := newLeader(0, time.Hour, "b", "c")
	_, confirmed := l.OwnError(l.own())
	require.False(t, confirmed)

	l.hear("b", l.date(0))
	require.False(t, l.HasBasis(Majority))
	l.requireBounds(t, 0, time.Hour)

	l.elapsed += 10 * time.Second // the date of b advances too
	l.hear("c", l.date(0))
	require.True(t, l.HasBasis(Majority))
	l.requireBounds(t, 0, 0)
	ahead, _ := l.OwnError(l.own())
	require.Equal(t, time.Hour, ahead)
	require.False(t, l.IsWrong("b", l.own()))
}

func TestOldDatesStopCounting(t *testing.T) {
	l := newLeader(0, 0, "b", "c")
	l.hear("b", l.date(0))
	l.hear("c", l.date(time.Hour))
	require.True(t, l.IsWrong("c", l.own()))

	l.elapsed += readingLife + time.Second
	l.ahead = time.Hour
	l.Decide(l.others, l.own())
	require.False(t, l.HasBasis(Disputed))
	require.False(t, l.IsWrong("c", l.own()))
	now, _ := l.Time(l.own())
	require.Equal(t, l.date(0), now, "the time continues by the monotonic clock")
}

func TestAHostWithoutADateDoesNotCount(t *testing.T) {
	l := newLeader(0, time.Hour, "b")
	l.hear("b", time.Time{})
	_, known := l.Time(l.own())
	require.False(t, known)
	l.requireBounds(t, time.Hour, time.Hour)
}

func TestAGuessLastsUntilAMajorityAgrees(t *testing.T) {
	l := newLeader(-24*time.Hour, 0, "b") // after an outage of a day
	for range 2 {
		l.hear("b", l.date(time.Hour))
		require.True(t, l.Guessed())
		l.requireBounds(t, 0, time.Hour)
	}

	l.hear("b", l.date(0))
	require.False(t, l.Guessed())
}
