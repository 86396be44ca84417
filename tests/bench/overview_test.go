package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNeighboursBelongToOneWorker(t *testing.T) {
	l, owners := testLoad("prefix"), map[int]int{}
	for id := range l.inFlight {
		w := newWorker(id)
		for range 100 {
			for _, k := range w.neighbours(l) {
				if owner, taken := owners[k]; k >= l.keys || taken && owner != id {
					t.Fatalf("worker %d writes key %d, which is not its own", id, k)
				}
				owners[k] = id
			}
		}
	}
}

func TestRowsAreSelectedInTheirOrder(t *testing.T) {
	for list, want := range map[string]string{
		"":               "get,latest,put,three,prefix,rmw,raw-put,raw-get",
		"put-update,get": "get,put-update",
	} {
		selected, err := selectWorkloads(workloads, list)
		require.NoError(t, err)
		require.Equal(t, want, workloadIDs(selected))
	}

	_, err := selectWorkloads(workloads, "get,gte")
	require.ErrorContains(t, err, `"gte": want some of get,`)
}

func TestOverviewKeepsEnginesAndOpponentsApart(t *testing.T) {
	one := func(engine, against string, rate float64) row {
		ours, theirs := []result{{Rate: rate, CPU: 1}}, []result{{Rate: 100, CPU: 2}}
		return row{Op: "put", Engine: engine, Against: against, Ours: ours, Theirs: theirs}
	}
	r := report{Machine: "A & B", Rows: []row{
		one("badger", "etcd", 200), one("badger", "old", 110), one("pebble", "etcd", 400), one("pebble", "old", 120),
	}}

	var out strings.Builder
	r.printOverview(&out)
	require.Contains(t, out.String(), "| put | 2.00 [2.00, 2.00] | 0.50 | 4.00 [4.00, 4.00] | 0.50 |")
	require.Contains(t, out.String(), "| put | 1.10 [1.10, 1.10] | 0.50 | 1.20 [1.20, 1.20] | 0.50 |")

	var bars []string
	for _, p := range r.enginesChart().Points {
		bars = append(bars, fmt.Sprint(p.Series, " ", p.Value))
	}
	require.Equal(t, []string{"Badger 2", "pebble 4", "etcd 1"}, bars)
}
