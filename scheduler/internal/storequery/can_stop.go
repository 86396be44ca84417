package storequery

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/plan"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

const (
	maxStopChecks = 16

	// The second survey is repeated for settleTime, so that a split, a transfer or a burst of writes
	// does not fail the check.
	settleTime  = time.Second
	settlePause = 200 * time.Millisecond
)

// StopQuery asks whether a store can stop. Package canstop describes the steps.
type StopQuery struct {
	Store   uint64
	With    []uint64 // other stores that stop at the same time
	Cluster *cluster.Cluster
	Pool    *storecall.Pool
	Health  func() *health.Report             // nil once this member does not lead
	Steps   func() map[uint64][]operator.Step // that operators have yet to take, by region
}

// StopChecks limits the queries that run at once. Its zero value is ready to use.
type StopChecks struct{ running atomic.Int32 }

// Run carries out a query.
func (s *StopChecks) Run(ctx context.Context, q *StopQuery) (canstop.Verdict, error) {
	defer s.running.Add(-1)
	if s.running.Add(1) > maxStopChecks {
		return canstop.Verdict{Reason: "the scheduler runs too many of these checks at once"}, nil
	}

	check := &canstop.StoreCheck{Store: q.Store}
	if unknown := q.readRegions(check); unknown != "" {
		return canstop.Verdict{Reason: unknown}, nil
	}
	check.First = q.survey(ctx, storesOf(check))

	for deadline := time.Now().Add(settleTime); ; {
		// The regions are read again after the survey, so that they are at least as recent.
		check.Second = q.survey(ctx, contactsOf(check))
		if unknown := q.readRegions(check); unknown != "" {
			return canstop.Verdict{Reason: unknown}, nil
		}

		if v := check.Verdict(); v.CanStop || v.Permanent || time.Now().After(deadline) {
			v.Together = len(q.With) > 0
			return v, ctx.Err()
		}
		if err := env.Real().Sleep(ctx, settlePause); err != nil {
			return canstop.Verdict{}, err
		}
	}
}

// storesOf returns the stores of the first survey, which contact no others.
func storesOf(check *canstop.StoreCheck) map[uint64][]uint64 {
	stores := map[uint64][]uint64{check.Store: nil}
	for _, r := range check.Regions {
		for _, id := range r.Stores() {
			stores[id] = nil
		}
	}
	return stores
}

// contactsOf returns the stores that have responded to the first survey, each with those that it
// shares a region with. The store that is to stop is contacted only if it has not responded, to see
// whether it is down.
func contactsOf(check *canstop.StoreCheck) map[uint64][]uint64 {
	contacts := make(map[uint64][]uint64)
	for id := range check.First {
		contacts[id] = nil
	}

	for _, r := range check.Regions {
		stores := r.Stores()
		for _, from := range stores {
			if _, responds := check.First[from]; !responds || from == check.Store {
				continue
			}
			for _, to := range stores {
				_, wanted := check.First[to]
				if to == check.Store {
					wanted = !wanted
				}
				if wanted && to != from && !slices.Contains(contacts[from], to) {
					contacts[from] = append(contacts[from], to)
				}
			}
		}
	}
	return contacts
}

// readRegions fills in what the scheduler knows, or says why it knows too little.
func (q *StopQuery) readRegions(check *canstop.StoreCheck) (unknown string) {
	// An operator that ends between these reads is in the steps, and its result is in the view.
	steps := q.Steps()
	v := q.Cluster.View()
	report := q.Health()
	switch {
	case report == nil:
		return "the schedulers' leader has changed during the check"
	case report.Starting:
		return "the scheduler has just begun to lead, and waits for the reports of stores and regions"
	case report.Counts.Gaps > 0:
		return "the scheduler knows no region for some keys"
	}

	problems, links := storeProblems(report, q.Store), replica.LinksOf(v.Now, v.Stores)
	for _, id := range q.With {
		problems[id] = canstop.StopsToo
	}

	check.Replicas, check.Separate, check.Regions = v.Replicas, links.Separate, nil
	for r := range v.Regions() {
		region := canstop.Region{Meta: r.Meta}
		if len(steps[r.ID()]) > 0 {
			_, voters := region.Voters()
			plan.VisitVoters(voters, steps[r.ID()], func(set []uint64) { region.Planned = append(region.Planned, slices.Clone(set)) })
		}

		stores := region.Stores()
		if r.Peer(q.Store) == nil && !slices.Contains(stores, q.Store) && check.Second[q.Store].GetReplicas()[r.ID()] == nil {
			continue
		}

		region.Problems = make(map[uint64]string)
		for _, id := range stores {
			if problems[id] != "" {
				region.Problems[id] = problems[id]
			} else if c := condition(v, links, r, id); c != replica.Well {
				region.Problems[id] = c.String()
			}
		}
		check.Regions = append(check.Regions, region)
	}
	return ""
}

// condition judges a present voter. A planned one has time to catch up.
func condition(v *cluster.View, links replica.Links, r *cluster.Region, store uint64) replica.Condition {
	switch s, p := v.Store(store), r.Peer(store); {
	case s == nil || s.Removed():
		return replica.Gone
	case p == nil || p.Role == metapb.PeerRole_Learner:
		return replica.Well
	default:
		return replica.Judge(v.Now, r, p, s.Damaged, links)
	}
}

// storeProblems returns the stores on which no region should depend. A full store can stand in for
// another full one, or none could be restarted with a larger disk when all are full.
func storeProblems(report *health.Report, stopped uint64) map[uint64]string {
	alsoFull := slices.ContainsFunc(report.Stores, func(s health.Store) bool { return s.ID == stopped && s.DiskFull })
	problems := make(map[uint64]string)
	for _, s := range report.Stores {
		switch {
		case s.Down():
			problems[s.ID] = "is " + string(s.State)
		case s.NoScheduler:
			problems[s.ID] = "does not reach the scheduler"
		case s.DiskStalled, s.Busy:
			problems[s.ID] = "has a stalled disk"
		case s.DiskFull && !alsoFull:
			problems[s.ID] = "has a full disk"
		}
	}
	return problems
}
