package backup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
)

const (
	// observeTimeout limits how much older a look can be than its report says.
	observeTimeout = 3 * time.Second

	// otherSiteTimeout lets a follower report storage that does not respond, and not seem stopped.
	otherSiteTimeout = 20 * time.Second
)

// checkOtherSite demotes the cluster if the URL shows that another cluster has taken its place. It also
// tells the scheduler that the follower runs, and why an unused cluster is no standby yet.
func (f *standbyJob) checkOtherSite(ctx context.Context, state *keyspace.Standby) {
	began := time.Now()
	if began.Sub(f.checkedAt) < 2*pollInterval {
		return
	}
	f.checkedAt = began

	err := f.yield(ctx, state)
	seen := standby.Observation{Idle: true, Checked: err == nil, Unused: f.cannotLoad != nil}
	if !errors.Is(f.cannotLoad, errSourceUnused) {
		err = cmp.Or(f.cannotLoad, err)
	}
	f.observe(ctx, began, seen, err)
}

// yield sends any promotion that the cluster does not know. The scheduler decides what follows from it.
func (f *standbyJob) yield(ctx context.Context, state *keyspace.Standby) error {
	ctx, cancel := context.WithTimeout(ctx, otherSiteTimeout)
	defer cancel()

	other, failure := f.source.successorOf(ctx, f.cluster.Scheduler.ClusterID())
	if other.Number <= max(state.Promotion.Number, state.Successor.Number) {
		return failure
	}
	_, err := f.cluster.ChangeRole(ctx, standby.Request{Action: standby.Yield, Successor: other.Promotion, Withdrawn: other.withdrawn})
	return cmp.Or(err, failure)
}

// observe reports a look at the URL, and why that has failed. The next look repeats a lost report, and
// a scheduler of an earlier release rejects all of them.
func (f *standbyJob) observe(ctx context.Context, began time.Time, seen standby.Observation, failure error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()

	req := f.identity
	seen.Ago = time.Since(began)
	req.Action, req.Observation, req.Problem = standby.Observe, seen, withAdvice(failure)
	_, _ = f.cluster.ChangeRole(ctx, req)
}

// observeNewest reports the newest whole layer, which a promotion without a URL cannot read itself.
func (f *standbyJob) observeNewest(ctx context.Context, reached keyspace.Position) {
	began := time.Now()
	newest, err := f.findNewest(ctx, reached)

	var seen standby.Observation
	if f.newest = newest; newest != nil {
		seen.End = newest.to.At
		if newest.to.Final {
			seen.Final = newest.catalog.Standby.Final
		}
	}
	f.observe(ctx, began, seen, err)
}

// findNewest continues from its last result. It may return a layer together with an obstacle after it.
func (f *standbyJob) findNewest(ctx context.Context, from keyspace.Position) (*step, error) {
	if f.newest != nil && f.newest.to.Cluster == from.Cluster && f.newest.to.At > from.At {
		from = f.newest.to
	}

	end, obstacle, err := f.source.lastStep(ctx, from, false)
	if end == nil && err == nil {
		end, err = f.source.openStep(ctx, from, from)
	}
	if err != nil {
		return nil, err
	}
	return end, obstacle
}
