package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/tests/measure"
)

// scaleRow has the runs of one load on a cluster of one size.
type scaleRow struct {
	Op     string     `json:"op"`
	Engine string     `json:"engine"`
	Stores int        `json:"stores"`
	Runs   []scaleRun `json:"runs"`

	baseline []scaleRun // of the smallest cluster, in the same rounds
}

// scaleRun has the totals of one run. Its lists have an element for each store.
type scaleRun struct {
	Ops       int64           `json:"ops"`
	Conflicts int64           `json:"conflicts"`
	Entries   uint64          `json:"proposed_entries"`
	Messages  uint64          `json:"messages"`
	Scheduler time.Duration   `json:"scheduler_cpu_ns"`
	Stores    []time.Duration `json:"store_cpu_ns"`
	Leaders   []int           `json:"leaders"`
	Replicas  []int           `json:"replicas"`
}

// cost converts CPU time to microseconds for each operation of the cluster.
func (r scaleRun) cost(used time.Duration) float64 { return used.Seconds() * 1e6 / float64(r.Ops) }

func (r scaleRun) busiest() float64    { return r.cost(slices.Max(r.Stores)) }
func (r scaleRun) scheduler() float64  { return r.cost(r.Scheduler) }
func (r scaleRun) unevenness() float64 { return r.busiest() / r.allStores() * float64(len(r.Stores)) }

func (r scaleRun) allStores() (sum float64) {
	for _, used := range r.Stores {
		sum += r.cost(used)
	}
	return sum
}

func (r scaleRow) capacity() measure.Spread {
	return measure.Ratio(measure.Column(r.baseline, scaleRun.busiest), measure.Column(r.Runs, scaleRun.busiest))
}

func (r scaleRow) median(of func(scaleRun) float64) string {
	return fmt.Sprintf("%.2f", measure.Median(measure.Column(r.Runs, of)))
}

// schedulerLimit returns the rate at which the scheduler would fill one core. It adds the runs up,
// because the scheduler may use only a few ticks of the kernel's clock in each.
func (r scaleRow) schedulerLimit() string {
	var all scaleRun
	for _, run := range r.Runs {
		all.Ops += run.Ops
		all.Scheduler += run.Scheduler
	}
	if all.Scheduler == 0 {
		return "unknown"
	}
	return fmt.Sprintf("%.0f thousand", 1e3/all.scheduler())
}

const scaleAssumptions = `
This is a model of capacity, because all processes share one machine. It assumes that each store has
a machine of its own, that the CPU of the busiest store limits the cluster before a disk or the
network does, and that an operation would cost there what it costs here. The number of regions is
fixed while the operations in flight grow, so a larger cluster puts more of them into one log entry.

The scheduler's limit is the rate at which it would fill one core, if all its CPU grew with the rate.
That is pessimistic for heartbeats and lookups of regions, which are all its work for raw puts. It is
optimistic for timestamps: here one client asks for many in each request, and many clients with few
transactions each would send more requests.
`

// print writes tables in Markdown.
func (s scaling) print(w io.Writer, rows []scaleRow) {
	fmt.Fprintf(w, "%s, %d regions with 3 replicas, %d keys, %d in flight for each store, medians of %d rounds of %v\n",
		machine(), s.regions, scaleKeys, s.inFlight, s.rounds, s.duration)

	fmt.Fprintf(w, "\nCapacity against %d stores, and CPU in µs for each operation of the cluster:\n\n", s.stores[0])
	t := newTable(w, "load", "engine", "stores", "capacity", "busiest store", "all stores", "scheduler",
		"scheduler's limit, ops/s")
	for _, r := range rows {
		t.AppendRow(table.Row{
			r.Op, engineNames[r.Engine], r.Stores, r.capacity(),
			r.median(scaleRun.busiest), r.median(scaleRun.allStores), r.median(scaleRun.scheduler), r.schedulerLimit(),
		})
	}
	t.RenderMarkdown()

	fmt.Fprint(w, "\nHow uneven the stores are, and counts for each operation:\n\n")
	t = newTable(w, "load", "engine", "stores", "CPU, busiest / mean", "leaders", "replicas",
		"entries", "messages", "conflicts")
	for _, r := range rows {
		last := r.Runs[len(r.Runs)-1]
		t.AppendRow(table.Row{
			r.Op, engineNames[r.Engine], r.Stores, r.median(scaleRun.unevenness), span(last.Leaders), span(last.Replicas),
			r.median(func(r scaleRun) float64 { return float64(r.Entries) / float64(r.Ops) }),
			r.median(func(r scaleRun) float64 { return float64(r.Messages) / float64(r.Ops) }),
			r.median(func(r scaleRun) float64 { return float64(r.Conflicts) / float64(r.Ops) }),
		})
	}
	t.RenderMarkdown()
	fmt.Fprint(w, scaleAssumptions)
}

func span(counts []int) string {
	return fmt.Sprintf("%d to %d", slices.Min(counts), slices.Max(counts))
}
