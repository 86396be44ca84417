package node

import (
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend/replicated"
	"github.com/flotillakv/flotilla/kv/gc"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// followExpiries returns the engine for raftstore, whose writes keep n.expiries up to date.
func (n *Node) followExpiries() engine.Engine {
	n.expiries = raw.NewExpiries(n.engine)
	return n.expiries.Follow(n.engine)
}

// expiredValues is the gc.Sweeper of expired raw values. Its times are Unix seconds. raw.Expiries
// knows better than the collector's notes which regions are due, so it leaves those notes empty.
type expiredValues struct {
	store   *raftstore.Store
	sweeper raw.Sweeper
	led     map[uint64]*metapb.Region // as of the last Point
}

func (n *Node) expiredValues() *expiredValues {
	return &expiredValues{store: n.store, sweeper: raw.Sweeper{
		Backend: replicated.New(n.store, env.Real()), Engine: n.engine, Expiries: n.expiries, Env: n.clusterClock(),
		ClusterTime: func(ctx context.Context) (time.Time, error) {
			physical, _, err := n.scheduler.GetTS(ctx)
			return time.UnixMilli(physical), err
		},
	}}
}

// Name implements gc.Sweeper.
func (*expiredValues) Name() string { return "expired" }

// Point implements gc.Sweeper.
func (e *expiredValues) Point(ctx context.Context) (uint64, error) {
	e.led = make(map[uint64]*metapb.Region)
	var led []*metapb.Region
	for r := range e.store.Led() {
		e.led[r.Id], led = r, append(led, r)
	}
	return e.sweeper.Point(ctx, led)
}

// Now implements gc.Sweeper.
func (*expiredValues) Now(context.Context) (uint64, error) { return 0, nil }

// Grown implements gc.Sweeper. The point is the present second, so its movement says nothing.
func (e *expiredValues) Grown(swept []gc.Region, _, point uint64) bool {
	return slices.ContainsFunc(swept, func(s gc.Region) bool {
		r := e.led[s.Ref.Region]
		return r != nil && e.sweeper.Expiries.Due(r.StartKey, r.EndKey, point)
	})
}

// Sweep implements gc.Sweeper. A region that has changed since Point waits for the next pass.
func (e *expiredValues) Sweep(ctx context.Context, ref region.Ref, point uint64, p gc.Pace) (swept gc.Swept, err error) {
	if r := e.led[ref.Region]; r != nil && region.EpochOf(r).Version == ref.Epoch.Version {
		swept.Deleted, err = e.sweeper.Sweep(ctx, ref, r, point, p)
	}
	return swept, err
}
