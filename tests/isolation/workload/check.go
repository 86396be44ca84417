package workload

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/tests/isolation"
)

// Anomalies that the workloads report, besides those of package isolation.
const (
	WrongTotal  isolation.Anomaly = "wrong-total"  // the balances of an audit do not add up to 0
	Fork        isolation.Anomaly = "long-fork"    // two readers saw two writes in opposite orders
	EarlyCommit isolation.Anomaly = "early-commit" // a commit precedes a start or commit from before its call
)

// A Report is the result of all checks of a history.
type Report struct {
	Findings []isolation.Finding

	Committed, Failed, Unknown int // transactions by outcome
	Wrote                      int // committed transactions with writes

	// Committed transactions by their options. Follower reads and stale reads are those that the
	// client asked for; a leader may have served them.
	Pessimistic, Serializable, FollowerReads, StaleReads int
	LockingReads                                         int // in committed transactions
	SerializableScans                                    int // in committed transactions with writes

	WriteOnly   int // committed transactions
	LatestReads int // gets without a timestamp, which do not count as transactions

	// Snapshot isolation allows write skew, and a run without it had too little concurrency, unless
	// no mode allows it. Write skew in spite of protected reads is also a finding.
	WriteSkews int // pairs of Skew transactions that each overwrote what the other had read
	ListSkews  int // groups of Lists transactions with a G2-item cycle
}

func (r Report) String() string {
	modes := ""
	if r.Pessimistic+r.Serializable+r.LockingReads+r.FollowerReads+r.StaleReads > 0 {
		modes = fmt.Sprintf(" %d pessimistic, %d serializable, %d locking reads, %d follower reads, %d stale reads;",
			r.Pessimistic, r.Serializable, r.LockingReads, r.FollowerReads, r.StaleReads)
	}
	if r.WriteOnly+r.LatestReads > 0 {
		modes += fmt.Sprintf(" %d write-only, %d reads without a timestamp;", r.WriteOnly, r.LatestReads)
	}
	return fmt.Sprintf("%d committed (%d with writes), %d failed, %d unknown;%s %d write skews of pairs, %d of lists; %d anomalies",
		r.Committed, r.Wrote, r.Failed, r.Unknown, modes, r.WriteSkews, r.ListSkews, len(r.Findings))
}

// Err returns an error with the first findings of each anomaly, or nil if there are none.
func (r Report) Err() error {
	if len(r.Findings) == 0 {
		return nil
	}
	lines, shown := []string{fmt.Sprintf("%d violations of snapshot isolation, among them:", len(r.Findings))}, map[isolation.Anomaly]int{}
	for _, f := range r.Findings {
		if shown[f.Anomaly]++; shown[f.Anomaly] <= 3 {
			lines = append(lines, f.String())
		}
	}
	return errors.New(strings.Join(lines, "\n\t"))
}

// Check runs all checks on a history that a Workload recorded.
func Check(h isolation.History) Report {
	cycles, skews := isolation.Lists(h)
	r := Report{Findings: slices.Concat(isolation.Exact(h), cycles, checkTotals(h), checkForks(h)), WriteSkews: countSkews(h), ListSkews: skews}
	for _, t := range h {
		if t.Latest {
			r.LatestReads++
			continue
		}

		switch t.Outcome {
		case isolation.Committed:
			r.Committed++
			r.countMode(&t)
		case isolation.Failed:
			r.Failed++
		case isolation.Unknown:
			r.Unknown++
		}
		if t.Commit != 0 {
			r.Wrote++
		}
	}
	return r
}

func (r *Report) countMode(t *isolation.Txn) {
	count := func(n *int, counts bool) {
		if counts {
			*n++
		}
	}
	count(&r.WriteOnly, t.WriteOnly)
	count(&r.Pessimistic, t.Pessimistic)
	count(&r.Serializable, t.Serializable)
	count(&r.FollowerReads, t.Replica && !t.Past)
	count(&r.StaleReads, t.Replica && t.Past)
	for _, op := range t.Ops {
		count(&r.LockingReads, op.ForUpdate)
		count(&r.SerializableScans, t.Serializable && t.Commit != 0 && op.Kind == isolation.Range)
	}
}

func completed(t *isolation.Txn, label string) bool {
	return t.Label == label && t.Outcome == isolation.Committed
}

// checkTotals adds up the balances that each audit read.
func checkTotals(h isolation.History) (found []isolation.Finding) {
	for i, t := range h {
		if !completed(&t, auditLabel) {
			continue
		}
		total := 0
		for _, op := range t.Ops {
			total += numberOf(op.Value, balanceMark)
			for _, p := range op.Pairs {
				total += numberOf(p.Value, balanceMark)
			}
		}
		if total != 0 {
			found = append(found, isolation.Finding{Anomaly: WrongTotal, Text: fmt.Sprintf("%s read balances that add up to %d, not 0", isolation.Name(i), total)})
		}
	}
	return found
}

// checkForks sorts the reads of each group by the sum of their counts. In that order, no
// count may fall.
func checkForks(h isolation.History) (found []isolation.Finding) {
	type view struct {
		txn, sum int
		group    isolation.Bytes // its first key
		counts   []int
	}
	var views []view
	for i, t := range h {
		if !completed(&t, forkLabel) || len(t.Ops) != groupSize {
			continue
		}
		ops := slices.SortedFunc(slices.Values(t.Ops), func(a, b isolation.Op) int { return cmp.Compare(a.Key, b.Key) })
		v := view{txn: i, group: ops[0].Key}
		for _, op := range ops {
			n := numberOf(op.Value, countMark)
			v.sum, v.counts = v.sum+n, append(v.counts, n)
		}
		views = append(views, v)
	}
	slices.SortStableFunc(views, func(a, b view) int { return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.sum, b.sum)) })
	for i := 1; i < len(views); i++ {
		a, b := views[i-1], views[i]
		if a.group == b.group && !slices.EqualFunc(a.counts, b.counts, func(x, y int) bool { return x <= y }) {
			found = append(found, isolation.Finding{Anomaly: Fork, Text: fmt.Sprintf("%s read the counts %v from the group of %q, and %s read %v",
				isolation.Name(a.txn), a.counts, a.group, isolation.Name(b.txn), b.counts)})
		}
	}
	return found
}

// countSkews counts the states of a pair from which both of its keys were overwritten.
func countSkews(h isolation.History) (skews int) {
	wrote := map[[3]isolation.Bytes]isolation.Bytes{}
	for _, t := range h {
		if !completed(&t, skewLabel) || len(t.Ops) != 3 {
			continue
		}
		state, key := [3]isolation.Bytes{t.Ops[0].Key, t.Ops[0].Value, t.Ops[1].Value}, t.Ops[2].Key
		if other, ok := wrote[state]; ok && other != key {
			skews++
		}
		wrote[state] = key
	}
	return skews
}
