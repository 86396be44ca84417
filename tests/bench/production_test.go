package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProductionIsSkippedWhereItDoesNotApply(t *testing.T) {
	raw, err := selectWorkloads(workloads, "raw-put")
	require.NoError(t, err)

	for _, p := range []plan{{workloads: raw}, {workloads: workloads, against: "old"}} {
		require.NoError(t, p.selectParts(""))
		require.Equal(t, []string{enginesPart}, p.parts)
		require.ErrorContains(t, p.selectParts(productionPart), "use -parts engines")
	}

	p := plan{workloads: workloads, chart: "chart.svg"}
	require.NoError(t, p.selectParts(""))
	require.Equal(t, []string{productionPart, enginesPart}, p.parts)
	require.ErrorContains(t, p.selectParts(productionPart), "-chart")
	require.ErrorContains(t, p.selectParts("prod"), "want production")
}

func TestProductionTableKeepsAPIsAndCallersApart(t *testing.T) {
	one := func(api string, callers int, against string, rate float64) row {
		ours, theirs := []result{{Rate: rate}}, []result{{Rate: 100}}
		return row{API: api, Op: "put", InFlight: callers, Against: against, Ours: ours, Theirs: theirs}
	}

	r := report{Rows: []row{
		one(nativeAPIName, 1, "etcd", 100), one(etcdAPIName, 1, "etcd", 50),
		one(nativeAPIName, 16, "etcd", 200), one(etcdAPIName, 16, "etcd", 120),
		one(nativeAPIName, 16, withoutBackup, 90),
	}}

	var out strings.Builder
	r.printProduction(&out)
	require.Contains(t, out.String(), "| Flotilla's | put | 1.0× | 2.0× |\n| etcd's | put | 0.5× | 1.2× |\n")
	require.Contains(t, out.String(), "puts of 16 callers have 0.90")

	require.Contains(t, string(r.throughputChart().CSV()), `high
1 client,put,"Flotilla, native API",100,100,100
1 client,put,"Flotilla, etcd API",50,50,50
1 client,put,etcd,100,100,100
16 clients,put,"Flotilla, native API",200,200,200
16 clients,put,"Flotilla, etcd API",120,120,120
16 clients,put,etcd,100,100,100
`)
}

func TestRatiosAreJudgedByTheirMedianAndLimitsByTheWorstRun(t *testing.T) {
	r := row{Ours: []result{{Rate: 1}, {Rate: 4}, {Rate: 9}}, Theirs: []result{{Rate: 2}, {Rate: 2}, {Rate: 2}}}
	for _, met := range []reading{perSecond.atLeast(2), perSecond.atMost(2), perSecond.within(9)} {
		require.Contains(t, met.goal(r), "met")
	}
	for _, missed := range []reading{perSecond.atLeast(3), perSecond.atMost(1), perSecond.within(8)} {
		require.Contains(t, missed.goal(r), "MISSED")
	}
}

func TestFailedWriteDoesNotEndAPause(t *testing.T) {
	caller, begin := &steadyCaller{}, time.Now()
	caller.reset(begin)
	caller.record(begin.Add(2*time.Second), errors.New("timed out"))
	caller.record(begin.Add(3*time.Second), nil)

	r, err := awaitWrites(t.Context(), []*steadyCaller{caller}, begin)
	require.NoError(t, err)
	require.Equal(t, map[string]float64{longestPause: 3000, failedWrites: 1}, r.special)
}

type slowCounters struct{ shelf }

func (*slowCounters) counters(context.Context) (map[string]uint64, error) {
	time.Sleep(time.Second) //sleep: in virtual time
	return nil, nil
}

func TestFetchingCountersDoesNotLowerTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := metered(t.Context(), &slowCounters{}, func() (int64, error) {
			time.Sleep(time.Second) //sleep: in virtual time
			return 100, nil
		})
		require.NoError(t, err)
		require.InDelta(t, 100, r.Rate, 0.01)
	})
}
