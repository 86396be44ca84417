package inventory

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const refreshEvery = time.Second

// Options connect an Inventory to one term.
type Options struct {
	KV      storage.KV // guarded by the term's leader key
	SelfID  uint64
	Self    Scheduler
	Members func() []member.Info
	Stores  func() []*cluster.Store
	Stored  func() clusterconfig.Values

	// LastLife is the history that the last round of garbage collection before this term has left.
	LastLife time.Duration

	Env    env.Env
	Logger *slog.Logger
}

// Inventory follows the servers during one term. It is safe for concurrent use.
type Inventory struct {
	o     Options
	saved []byte // the stored form of gateways; only refresh uses it

	mu         sync.Mutex
	schedulers schedulers
	gateways   map[string]gateway // by the name under which they report
	endpoints  []string           // of the present and former members; replaced as a whole
}

// Open loads the records.
func Open(ctx context.Context, o Options) (*Inventory, error) {
	in := &Inventory{o: o}
	if err := in.loadSchedulers(ctx); err != nil {
		return nil, err
	}
	return in, errors.Join(in.loadGateways(ctx), in.loadEndpoints(ctx))
}

// Run keeps the records up to date until ctx ends.
func (in *Inventory) Run(ctx context.Context) {
	failing := false
	for env.AwaitTick(ctx, in.o.Env, refreshEvery) == nil {
		err := in.refresh(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			in.o.Logger.Warn("the list of servers is not up to date, trying again", "err", err)
		}
		failing = err != nil
	}
}

func (in *Inventory) refresh(ctx context.Context) error {
	if err := in.loadSchedulers(ctx); err != nil {
		return err
	}
	return errors.Join(in.forgetSchedulers(ctx), in.saveGateways(ctx), in.saveEndpoints(ctx))
}

// Configs returns the configurations of the schedulers, and of the running stores and gateways.
func (in *Inventory) Configs() (all []finding.Config) {
	for _, s := range in.currentSchedulers().recorded {
		c := finding.Config{Role: clusterconfig.Scheduler, Server: s.Name, Values: s.Config, MovedMembers: s.MovedMembers}
		if s.removed {
			c = finding.Config{Role: c.Role, Server: "the removed " + s.Name, Values: s.history.Values()}
		}
		all = append(all, c)
	}

	now := in.o.Env.Now()
	decoded := make(map[string]clusterconfig.Values) // most stores send the same report
	for _, s := range in.runningStores() {
		report := extpb.StoreStats(s.Stats).Config()
		if decoded[string(report)] == nil {
			decoded[string(report)] = clusterconfig.Decode(report)
		}
		all = append(all, finding.Config{
			Role: clusterconfig.Store, Server: s.Meta.Address, Values: decoded[string(report)], SingleProcess: s.SingleProcess(),
		})
	}

	gateways := in.currentGateways()
	for _, name := range slices.Sorted(maps.Keys(gateways)) {
		if g := gateways[name]; !g.silent(now) && g.Ended == "" {
			all = append(all, finding.Config{Role: clusterconfig.Gateway, Server: g.Addr, Values: g.config})
		}
	}

	known, present := in.knownEndpoints(), in.presentEndpoints()
	for i := range all {
		all[i].OutdatedEndpoints = outdatedEndpoints(all[i].Values, known, present)
	}

	slices.SortStableFunc(all, func(a, b finding.Config) int { return cmp.Compare(a.Server, b.Server) })
	return all
}

func (in *Inventory) runningStores() (running []*cluster.Store) {
	now := in.o.Env.Now()
	for _, s := range in.o.Stores() {
		if !s.Removed() && s.Stats != nil && s.Answers(now) && !s.Stats.IsStopping {
			running = append(running, s)
		}
	}
	return running
}

// MetricsAddrs returns, by role, where the servers serve their metrics. It includes those that are
// down, but not those that were removed.
func (in *Inventory) MetricsAddrs() map[string][]string {
	addrs := make(map[string][]string)
	add := func(role, addr string) {
		if addr != "" && !slices.Contains(addrs[role], addr) {
			addrs[role] = append(addrs[role], addr)
		}
	}

	for _, s := range in.currentSchedulers().recorded {
		if !s.removed {
			add(clusterconfig.Scheduler, s.StatusAddr)
		}
	}
	for _, s := range in.o.Stores() {
		if !s.Removed() {
			add(clusterconfig.Store, s.Meta.StatusAddress)
		}
	}
	for _, g := range in.currentGateways() {
		add(clusterconfig.Gateway, g.Addr)
	}

	for _, list := range addrs {
		slices.Sort(list)
	}
	return addrs
}
