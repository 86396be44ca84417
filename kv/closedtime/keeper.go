package closedtime

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Replicas are the replicas of this store. *raftstore.Store implements it, and documents the
// methods. None of them blocks, or wakes a region.
type Replicas interface {
	Progress(region uint64) (_ region.Progress, found bool)
	AllProgress() iter.Seq[region.Progress]
	Leased(region uint64) (_ *metapb.Region, committed uint64)
}

// Stores calls Keeper.Pull and Keeper.Ask on other stores. A call must return when its context ends.
type Stores interface {
	Pull(ctx context.Context, store uint64, req *closedpb.PullRequest) (*closedpb.PullResponse, error)
	Ask(ctx context.Context, store uint64, req *closedpb.AskRequest) (*closedpb.AskResponse, error)
}

// Commits controls the commit times that this store calculates. Package txn implements it. Each
// method first keeps all commit times that are calculated from then on above the given time.
type Commits interface {
	// Close takes a new timestamp from the scheduler, and waits for the writes in flight that commit
	// by then. It returns the regions whose writes have not ended within patience.
	Close(ctx context.Context, patience time.Duration) (at uint64, late map[uint64]bool, _ error)

	// Clear reports whether a read need not wait, neither for a write in flight nor for the scheduler.
	Clear(q *closedpb.Question) bool

	// Confirm does all that a leader does before a read, and fails where that read would.
	Confirm(ctx context.Context, q *closedpb.Question) error
}

// Options configure a Keeper.
type Options struct {
	StoreID  uint64
	Replicas Replicas
	Stores   Stores

	Env      env.Env               // nil: the real one
	Context  context.Context       // ends the keeper's tasks; nil: they end only for lack of demand
	Interval time.Duration         // between two pulls; 0: one second
	Metrics  prometheus.Registerer // may be nil
}

const (
	defaultInterval = time.Second

	// hurryInterval is the least time between two pulls from a store, and two rounds, for watches.
	hurryInterval = 15 * time.Millisecond

	// idlePulls is the number of pulls after the last demand.
	idlePulls = 60

	// callTimeout bounds a call of another store.
	callTimeout = 2 * time.Second
)

// Keeper is one store's part of the protocol. It has no tasks until a client wants a closed time.
// Its methods are safe for concurrent use.
type Keeper struct {
	o       Options
	commits Commits
	metrics *metrics

	rounds  rounds
	pulls   pulls
	lanes   lanes
	waiters waiters
}

// New returns a Keeper for which no region is closed yet.
func New(o Options, commits Commits) *Keeper {
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.Context == nil {
		o.Context = context.Background()
	}
	o.Interval = cmp.Or(o.Interval, defaultInterval)
	k := &Keeper{o: o, commits: commits, metrics: newMetrics(o.Metrics)}
	k.rounds.sent = map[uint64]*list{}
	k.pulls.sources, k.pulls.pairs = map[uint64]*source{}, map[uint64]*pairs{}
	k.lanes.byStore = map[uint64]*lane{}
	return k
}

// younger reports whether less than d has passed since then. A clock that went back says no.
func (k *Keeper) younger(then time.Time, d time.Duration) bool {
	age := k.o.Env.Now().Sub(then)
	return age >= 0 && age < d
}

func versionOf(r *metapb.Region) uint64 { return r.GetRegionEpoch().GetVersion() }
