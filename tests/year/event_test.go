//go:build linux

package year

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// The longest pauses that are allowed.
const (
	plannedLimit = 2 * time.Second
	lossLimit    = 7 * time.Second
	cutLimit     = 15 * time.Second
)

// upgradeLimit replaces plannedLimit in the upgrade. A scheduler of 0.6.0 does not release the three
// seconds of timestamps that it has reserved, so its upgraded successor waits for them.
const upgradeLimit = plannedLimit + 3*time.Second

// clientGoBackoff is added to upgradeLimit for the bank. After three seconds without a timestamp,
// client-go sleeps for up to this long before its next attempt.
const clientGoBackoff = 3 * time.Second

// kubernetesLimit replaces lossLimit if a host falls silent. The API server keeps its watches and
// every third request on that host for 10 seconds, and has no flag for that time. The request in
// progress then fails, and a watch resumes.
const kubernetesLimit = 14 * time.Second

// An event says what may be seen from its beginning until the cluster is calm again.
type event struct {
	name     string
	limit    time.Duration
	silent   bool     // a host vanishes without closing its connections
	hosts    []string // that findings may blame; all if there are none
	findings []string // their codes
}

// A row of the report is an event that has happened.
type row struct {
	event
	pauses map[string]time.Duration
	usage  usage // at its end
}

func (y *year) planned(name string, operation func(), findings ...string) {
	y.during(event{name: name, limit: plannedLimit, findings: findings}, operation)
}

// during lets an event happen, and waits until all is well again.
func (y *year) during(e event, happen func()) {
	y.judged(e, func() {
		happen()
		y.awaitCalm()
		y.kubernetes.rescale()
	})
}

// judged lets an event happen, and judges the time since the last one.
func (y *year) judged(e event, happen func()) {
	began := time.Now()
	y.t.Logf("%s %s %v", began.Format(time.TimeOnly), e.name, e.hosts)
	record("commands", began, "# %s", e.name)

	happen()
	y.pulses.await(y.t, time.Now())

	r := row{event: e, pauses: y.pulses.take(), usage: y.usage.last()}
	y.report = append(y.report, r)
	for app, pause := range r.pauses {
		limit := e.limit
		if e.silent && app == kubernetesName {
			limit = kubernetesLimit
		}
		if e.name == upgradeName && app == bankName {
			limit += clientGoBackoff
		}
		if pause > limit && usesFlotilla(app) {
			y.t.Errorf("%s: %s has paused for %.1f s, and may for %v", e.name, app, pause.Seconds(), limit)
		}
	}

	// A server that is cut off ends the watches that require a leader, in etcd too. The API server then
	// fills its cache again, and drops the events before that. The cut is an excuse only if it has had
	// the same effect on etcd.
	relisted, rivalRelisted := y.kubernetes.relisted.Swap(false), y.rival.apiServer.relisted.Swap(false)
	if excused := e.limit == cutLimit && rivalRelisted; relisted && !excused {
		y.t.Errorf("%s: the watch of %s had to list again (on etcd: %t)", e.name, kubernetesName, rivalRelisted)
	}
	y.status.judge(e)
}

// awaitCalm waits until the cluster would survive the next fault, and its backup works.
func (y *year) awaitCalm() {
	since := time.Now()
	y.await("the cluster is calm", func() error {
		s, err := fetchStatus()
		if err != nil {
			return err
		}
		return s.calm(since)
	})
}

func (y *year) printReport() {
	if len(y.report) == 0 {
		return
	}
	apps := slices.Sorted(maps.Keys(y.report[0].pauses))

	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(table, "event\tlimit\t%s\tafterwards\n", strings.Join(apps, "\t"))
	for _, r := range y.report {
		_, _ = fmt.Fprintf(table, "%s\t%.0f\t", r.name, r.limit.Seconds())
		for _, app := range apps {
			_, _ = fmt.Fprintf(table, "%.1f\t", r.pauses[app].Seconds())
		}
		_, _ = fmt.Fprintln(table, r.usage)
	}
	_ = table.Flush() // into memory
	y.t.Logf("the longest pauses with seed %d, in seconds:\n%s", *seed, &text)
}
