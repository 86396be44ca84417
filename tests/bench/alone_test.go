package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// folding is a side that keeps a core busy during the second second after its start.
type folding struct {
	shelf
	started time.Time
}

func (f *folding) cpu() (time.Duration, error) {
	return min(max(time.Since(f.started)-time.Second, 0), time.Second), nil
}

func TestRunWaitsForBackgroundWorkThatBeginsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &folding{started: time.Now()}
		require.NoError(t, awaitQuiet(t.Context(), s, quietAfterFill))
		require.Equal(t, s.started.Add(2*time.Second+quietAfterFill), time.Now())
	})
}

func TestBothAPIsAreComparedWithTheSameLoadOfEtcd(t *testing.T) {
	selected, err := selectWorkloads(workloads, "get,latest,put")
	require.NoError(t, err)
	o := productionOverview{settings: production{plan: plan{workloads: selected, inFlight: []int{1}, regions: []int{4}}}}
	ours := []result{{Rate: 1}, {Rate: 2}, {Rate: 3}, {Rate: 4}, {Rate: 5}}
	theirs := []result{{Rate: 10}, {Rate: 20}, {Rate: 30}}

	var pairs [][2]float64
	for _, r := range o.rows([][]result{ours}, [][]result{theirs}) {
		pairs = append(pairs, [2]float64{r.Ours[0].Rate, r.Theirs[0].Rate})
	}
	require.Equal(t, [][2]float64{{1, 10}, {4, 10}, {2, 20}, {3, 30}, {5, 30}}, pairs)
}

func TestReportNamesTheLoadsThatSharedTheMachine(t *testing.T) {
	var out strings.Builder
	warnOfDisturbance(&out, []row{
		{Op: "gets", Against: "etcd", Ours: []result{{OtherCores: 0.1}}, Theirs: []result{{OtherCores: 0.1}}},
		{Op: "puts", Against: "etcd", Ours: []result{{}}, Theirs: []result{{}, {OtherCores: 0.9}}},
		{Op: "backup", Against: withoutBackup, Ours: []result{{OtherCores: 0.9}}},
	})
	require.Contains(t, out.String(), "in a run: puts.")
}
