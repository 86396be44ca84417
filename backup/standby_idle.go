package backup

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
)

// observeTimeout limits how much older a look can be than its report says.
const observeTimeout = 3 * time.Second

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
