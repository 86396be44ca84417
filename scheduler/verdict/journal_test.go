package verdict

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func texts(verdicts []Verdict) []string { return (&List{all: verdicts}).Texts() }

func TestNewerVerdictsReplaceTheAuthorsOwn(t *testing.T) {
	var j Journal
	record := func(by string, second int64, region uint64, text string) {
		l := new(List)
		l.Add(0, 0, "turn %d", second)
		l.Add(region, 0, "%s", text)
		j.Record(by, time.Unix(second, 0), l)
	}
	record("a", 1, 7, "first")
	record("b", 2, 7, "other")
	record("a", 3, 7, "second")
	record("a", 4, 8, "next")
	require.Equal(t, []string{"other", "second"}, texts(j.Region(7)))
	require.Equal(t, []string{"turn 4", "next", "second"}, texts(j.Turn("a")))
	j.Withdraw("a", 7)
	require.Equal(t, []string{"other"}, texts(j.Region(7)))
	record("a", 60, 9, "late")
	require.Equal(t, []string{"turn 60", "late"}, texts(j.Turn("a")))
}

func TestAJournalIsBounded(t *testing.T) {
	var j Journal
	l := new(List)
	for region := uint64(1); region <= 5*keptRegions; region++ {
		l.Add(region, 0, "no")
	}
	j.Record("a", time.Unix(1, 0), l)
	require.LessOrEqual(t, len(j.newer)+len(j.older), 2*keptRegions)
	require.Len(t, j.Region(4*keptRegions+1), 1)
	require.Len(t, j.turns["a"].regions, recentRegions)
	l = new(List)
	for store := range uint64(1000) {
		l.Add(1, store, "no")
	}
	require.Len(t, l.Texts(), maxPerRegion+1)
}
