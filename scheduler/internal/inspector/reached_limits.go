package inspector

import (
	"cmp"
	"slices"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

// maxNameBytes limits what is kept of the names in a report.
const maxNameBytes = 128

func reachedLimitsOf(r *schedulerpb.ReportLinksRequest) (reached []finding.ReachedLimit) {
	for _, l := range r.ReachedLimits {
		if len(reached) < linkcheck.MaxTargets && max(len(l.Application), len(l.Limit)) <= maxNameBytes {
			reached = append(reached, finding.ReachedLimit{Gateway: r.FromGateway, Application: l.Application, Limit: l.Limit})
		}
	}
	return reached
}

// reachedLimits returns the limits in the reports of the gateways that still run.
func (in *Inspector) reachedLimits() (all []finding.ReachedLimit) {
	in.gateways.mu.Lock()
	defer in.gateways.mu.Unlock()

	now := in.o.Env.Now()
	for _, report := range in.gateways.byAddress {
		if !report.silent(now) {
			all = append(all, report.reached...)
		}
	}

	slices.SortFunc(all, func(a, b finding.ReachedLimit) int {
		return cmp.Or(cmp.Compare(a.Gateway, b.Gateway), cmp.Compare(a.Application, b.Application), cmp.Compare(a.Limit, b.Limit))
	})
	return all
}
