package node

import (
	"context"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// A store that restarts with regions, at the same address, serves them without the scheduler: it
// knows the addresses of the other stores. It registers when the scheduler is back, and fails if
// it then learns that it must not run.

const (
	schedulerWarnInterval = 10 * time.Second // between two warnings of a waiting store

	// A store that can serve without the scheduler waits this long for it: a store that was removed
	// or declared lost should learn that before it serves.
	schedulerTimeout = 2 * time.Second
)

// askScheduler determines the store's identity. It retries until the scheduler answers; a store
// that can serve without the scheduler gives up after schedulerTimeout.
func (n *Node) askScheduler(ctx context.Context) (answered bool, err error) {
	o := client.Options{Logger: n.base, TLS: &n.config.Security, DialOptions: append(n.host.dialOptions(), n.grace.DialOption())}
	o.DialOptions = append(o.DialOptions, n.fence.DialOption())
	if n.dir.ident != nil {
		o.ClusterID = n.dir.ident.cluster
	}
	patience, needed := schedulerWarnInterval, !n.canServeAlone()
	if !needed {
		patience = schedulerTimeout
	}
	c, err := client.Open(n.config.PD.Endpoints, o)
	if err != nil {
		return false, err
	}
	n.scheduler, n.client = c, c
	for {
		limited, cancel := context.WithTimeout(ctx, patience)
		n.ident, err = identify(limited, n.scheduler, n.dir, n.config.Storage.Engine, n.Addr())
		cancel()
		switch {
		case err == nil:
			return true, nil
		case errors.As(err, new(*client.Refused)):
			return false, errors.WithMessagef(err, "pd.endpoints: %s is not a scheduler for this store", strings.Join(n.config.PD.Endpoints, ","))
		case ctx.Err() != nil || !errors.As(err, new(*client.Unavailable)):
			return false, err
		case !needed:
			n.ident = *n.dir.ident
			n.base.Warn("scheduler does not answer, serving without it", "store", n.ident.store, "err", err)
			return false, nil
		}
		n.base.Warn("scheduler does not answer, retrying", "endpoints", n.config.PD.Endpoints, "err", err)
	}
}

// canServeAlone reports whether this store can serve although the scheduler has not answered.
func (n *Node) canServeAlone() bool {
	return n.dir.ident != nil && n.dir.hasRegions && n.addresses.Of(n.dir.ident.store) == n.Addr()
}

// register reports the current description of this store to the scheduler.
func (n *Node) register(ctx context.Context, self *metapb.Store) error {
	self, err := n.withKindAndLevel(self)
	if err != nil {
		return err
	}
	extpb.Store(self).SetStaged(n.settings.inForce().Server.Staged && n.dir.isEmpty()) // a replacement of a lost scheduler believes it
	bound, err := n.dir.timestamp()
	if err != nil {
		n.log.Warn("the newest timestamp is not known, a recovered scheduler may repeat some", "err", err)
	}
	extpb.Store(self).AddTimestamp(bound)
	if level := n.level.InForce(); level != 0 {
		extpb.Store(self).AddLevelInForce(level)
	}
	stores, err := listStores(ctx, n.scheduler, n.dir)
	if err != nil {
		return err
	}
	if err := n.checkDuplicate(ctx, self, stores); err != nil {
		return err
	}
	if err := n.compareLate(stores); err != nil {
		return err
	}
	if err := n.reports.settings.Offer(ctx, n.scheduler.GetClusterConfig, self); err != nil {
		return err
	}
	return register(ctx, n.scheduler, n.addresses, self, stores)
}

// registerLate registers a store that already serves, unless it is registered. It reports
// whether the store may keep running.
func (n *Node) registerLate(self *metapb.Store) bool {
	for !n.registered.Load() {
		err := n.register(n.ctx, self)
		switch {
		case err == nil:
			n.registered.Store(true)
			n.log.Info("scheduler has answered, the store is registered")
			return true
		case n.ctx.Err() != nil:
			return false
		case mustNotRun(err):
			n.fail(err)
			return false
		}

		// A store whose host was removed is rejected before the scheduler looks at its id.
		if revoked := caller.OwnRevocation(err, &n.config.Security); revoked != nil {
			n.fail(revoked)
			return false
		}
		n.log.Warn("store registration failed, retrying", "err", err)
		if env.Real().Sleep(n.ctx, retryPause) != nil {
			return false
		}
	}
	return true
}

// resolve returns the address of another store for the transport. Until this store is registered
// it prefers the last known address: waiting for the scheduler would cost an election. Later it
// asks the scheduler, unless the watch has the address.
func (n *Node) resolve(ctx context.Context, id uint64) (string, error) {
	if addr := n.watched.of(id, time.Now()); addr != "" {
		return addr, nil
	}
	last := n.addresses.Of(id)
	if last != "" && !n.registered.Load() {
		return last, nil
	}
	s, err := n.scheduler.GetStore(ctx, id)
	switch {
	case last != "" && (err != nil || s.Address == ""):
		return last, nil // another store at that address refuses the stream
	case err != nil:
		return "", err
	case s.Address == "":
		return "", errors.Errorf("store %d: the scheduler knows no address of it", id)
	}
	if err := n.addresses.Note(s); err != nil {
		n.log.Warn("store address could not be saved", "of", id, "err", err)
	}
	return s.Address, nil
}
