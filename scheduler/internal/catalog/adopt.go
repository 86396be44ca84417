package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
)

const (
	// hearFor is how long a new leader waits for a store that answers but does not poll.
	hearFor = 5 * time.Second

	// maxRevision leaves room to count on. No clock reaches it.
	maxRevision = 1 << 62
)

// upToDate reports whether the catalog may be changed and handed out, because no store is known or
// likely to have a newer one.
func (k *Keeper) upToDate() bool {
	if k.current.Load().origin == offered || k.storeAhead() {
		return false
	}
	if k.heard.Load() || !k.mayHaveCatalog() {
		return true
	}
	some := false
	silent := k.storesWhere(func(_ *cluster.Store, _ storeState, polled bool) bool {
		some = some || polled
		return !polled
	})
	if !some || k.o.Env.Now().Sub(k.began) < hearFor && slices.ContainsFunc(silent, k.answers) {
		return false
	}
	k.heard.Store(true)
	return !k.storeAhead()
}

// storeAhead reports whether a running store is about to offer its catalog.
func (k *Keeper) storeAhead() bool {
	ahead := k.storesWhere(func(_ *cluster.Store, state storeState, _ bool) bool { return state.ahead(k.current.Load()) })
	return slices.ContainsFunc(ahead, k.answers)
}

// Adopting reports whether the scheduler still collects the stores' copies.
func (k *Keeper) Adopting() bool { return k.current.Load().origin == offered }

// NewestOffer returns the newest catalog of the stores that have been heard. It returns nil if none
// has been heard, or if one is about to offer a newer catalog.
func (k *Keeper) NewestOffer() *keyspace.Index {
	if x, err := k.Index(); err == nil {
		return x
	}
	heard := k.storesWhere(func(_ *cluster.Store, _ storeState, polled bool) bool { return polled })
	if len(heard) == 0 || k.storeAhead() {
		return nil
	}
	return k.current.Load().index
}

// takeOffer stores a store's catalog if it is the newest so far.
func (k *Keeper) takeOffer(ctx context.Context, c *keyspace.Catalog) error {
	if err := k.writing.Acquire(ctx); err != nil {
		return err
	}
	defer k.writing.Release()
	if err := k.settle(ctx); err != nil {
		return err
	}
	switch old := k.current.Load(); {
	case c.Revision <= old.stamp.Revision:
		return nil
	case old.origin == adopted: // the others have been heard, and nothing has changed since
		return k.adopt(ctx, c)
	case old.origin != offered:
		k.o.Logger.Warn("a store has a newer catalog than the scheduler, whose data may be an old copy", "revision", c.Revision, "own_revision", old.stamp.Revision)
	}
	return k.store(ctx, newRecord(c, offered))
}

// finishAdoption adopts the newest offer once enough stores have been heard. It reports whether it
// cannot, because all of them have lost their copies. REQUIRES: k.writing.
func (k *Keeper) finishAdoption(ctx context.Context) (lost bool, err error) {
	r, model := k.current.Load(), k.o.Cluster
	if r.origin != offered || !model.KnowsAllStores() {
		return false, nil
	}
	if k.covered.IsZero() {
		k.covered = k.o.Env.Now()
	}
	used, copies := r.stamp.Revision > 0 || k.mayHaveCatalog(), r.stamp.Revision > 0
	heard := k.storesWhere(func(s *cluster.Store, state storeState, polled bool) bool {
		copies = copies || state.has != keyspace.Stamp{} && !state.invalid
		return s.Registered() && !state.ahead(r) && (polled || !used) // stores below the floor do not poll
	})
	switch {
	case !lifecycle.HeardEnough(model.View(), func(id uint64) bool { return slices.Contains(heard, id) }, k.o.Env.Now().Sub(k.covered).Abs()):
		return false, nil
	case !used && k.mayHaveCatalog(): // a store has registered meanwhile
		return false, nil
	case used && !copies:
		return true, nil
	}
	return false, k.adopt(ctx, r.index.Catalog)
}

// adopt makes a store's catalog the scheduler's. REQUIRES: k.writing.
func (k *Keeper) adopt(ctx context.Context, c *keyspace.Catalog) error {
	if c.Kind != "" { // an old copy of the scheduler's data may lack the kind and the level
		if _, err := k.o.Cluster.DecideKind(ctx, c.Kind); err != nil {
			return err
		}
	}
	if c.Revision > 0 {
		if err := k.o.Cluster.RaiseLevel(ctx, keyspace.LevelOf(c)); err != nil {
			return err
		}
	}
	k.heard.Store(true)
	if err := k.store(ctx, newRecord(c, adopted)); err != nil {
		return err
	}
	if k.covered = (time.Time{}); c.Revision > 0 {
		k.note(fmt.Sprintf("the stores' copy of the keyspaces and rights is adopted (revision %d)", c.Revision))
	}
	return nil
}

// Lost reports whether neither the scheduler nor a store that it has heard has a catalog.
func (k *Keeper) Lost() bool { return k.lost.Load() }

var errNotLost = errcode.New(errcode.FailedPrecondition, "nothing was changed, because the scheduler has the keyspaces and rights, or still waits for the stores' copies: see flotilla status")

// AcceptLoss begins an empty catalog for an administrator. It fails unless the catalog is lost.
func (k *Keeper) AcceptLoss(ctx context.Context) error {
	if err := k.writing.Acquire(ctx); err != nil {
		return err
	}
	defer k.writing.Release()
	if lost, err := k.finishAdoption(ctx); !lost {
		return cmp.Or(err, errNotLost)
	}
	next, err := k.successor(&keyspace.Catalog{LastID: lifecycle.HighestID(k.o.Cluster.View())})
	if err == nil {
		err = k.store(ctx, next)
	}
	if err == nil {
		k.o.Event(ctx, eventKind, "the loss of all keyspaces and rights is accepted")
	}
	return err
}
