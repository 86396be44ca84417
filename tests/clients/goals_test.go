//go:build linux

package clients

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// goals says how often each language must have met each case, because a campaign without conflicts
// or lost responses proves nothing. A name is the kind of a record, followed by its outcome or by:
//
//	rerun      the function ran again, which a conflict causes
//	recovered  the response was lost, and the next run found the receipt
//	applied    the outcome was unknown, and the write has taken effect
type goals map[string]int

// lossGoals need kills.
var lossGoals = goals{
	"idempotent recovered": 2,
	"plain unknown":        4, "plain applied": 3,
	"increment unknown": 2, "increment applied": 1,
}

// workGoals need only time. A kill delays them, because the dead gateway's locks must expire.
var workGoals = goals{
	"idempotent done": 50, "idempotent rerun": 5,
	"plain done": 100, "plain rerun": 5, "plain declined": 5,
	"increment done": 50,
	"shift done":     50, "shift rerun": 10,
	"booking done": 30, "booking rerun": 10,
	"finish done": 20, "claim rerun": 5,
	"guarded done": 10, "guarded lost": 1,
}

func countsByLanguage(workloads []*workload) map[string]map[string]int {
	sums := map[string]map[string]int{}
	for _, w := range workloads {
		if sums[w.language] == nil {
			sums[w.language] = map[string]int{}
		}
		for name, n := range w.counts {
			sums[w.language][name] += n
		}
	}
	return sums
}

// missed lists the counts that are still too low.
func (g goals) missed(workloads []*workload, scale int) (missed []string) {
	for language, counts := range countsByLanguage(workloads) {
		for name, goal := range g {
			if counts[name] < goal*scale {
				missed = append(missed, fmt.Sprintf("%s has %d of %d %q", language, counts[name], goal*scale, name))
			}
		}
	}
	slices.Sort(missed)
	return missed
}

// countsTable has a row for each count, and a column for each workload.
func countsTable(workloads []*workload, scale int) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', tabwriter.AlignRight)

	all := maps.Clone(lossGoals)
	maps.Copy(all, workGoals)
	names := maps.Clone(all)
	fmt.Fprint(table, "\tgoal of a language\t")
	for _, w := range workloads {
		fmt.Fprintf(table, "%s\t", w.Name)
		maps.Copy(names, w.counts)
	}

	for _, name := range slices.Sorted(maps.Keys(names)) {
		fmt.Fprintf(table, "\n%s\t%d\t", name, all[name]*scale)
		for _, w := range workloads {
			fmt.Fprintf(table, "%d\t", w.counts[name])
		}
	}
	fmt.Fprintln(table)
	_ = table.Flush() // a builder does not fail
	return text.String()
}
