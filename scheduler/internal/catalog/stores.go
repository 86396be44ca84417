package catalog

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

const (
	holdPoll   = 2 * time.Second // less than one attempt of the scheduler's client
	confirmFor = 5 * time.Second
)

// storeState is what a store has reported in this term.
type storeState struct {
	has, sent keyspace.Stamp
	confirmed uint64 // the revision of has, if that is a catalog of this scheduler
	invalid   bool   // it has offered has, which cannot be decoded
	secured   bool
}

// ahead reports whether the scheduler needs the store's catalog.
func (s storeState) ahead(r *record) bool { return s.has.Revision > r.stamp.Revision && !s.invalid }

// enforces returns the revision that the store has confirmed.
func (s storeState) enforces(r *record) uint64 {
	if s.has == r.stamp {
		return r.stamp.Revision
	}
	return s.confirmed
}

// Sync serves a store's poll. It waits a moment for something to send.
func (k *Keeper) Sync(ctx context.Context, report keyspace.Report) (u keyspace.Update, err error) {
	// Only a registration shows the level in force, and that the store belongs to the cluster.
	if !k.member(report.Store) {
		_ = env.Real().Sleep(ctx, followPause) // the store asks again at once
		return u, nil
	}
	if err := k.receive(ctx, report); err != nil {
		return u, err
	}
	k.await(ctx, holdPoll, func() bool {
		u = k.updateFor(report.Store)
		return u.Wanted || u.Catalog != nil
	})
	return u, nil
}

func (k *Keeper) member(store uint64) bool {
	s, err := k.o.Cluster.Store(store)
	return err == nil && s.Registered() && !s.Removed()
}

// receive records a report.
func (k *Keeper) receive(ctx context.Context, report keyspace.Report) error {
	invalid := false
	if len(report.Offer) > 0 {
		c, err := keyspace.Decode(report.Offer)
		if invalid = err != nil || c.Revision < report.Stamp.Revision || c.Revision > maxRevision; invalid {
			k.o.Logger.Warn("a store's copy of the catalog is not valid, and is ignored", "store", report.Store, "err", err)
		} else if err := k.takeOffer(ctx, c); err != nil {
			return err
		}
	}
	k.mu.Lock()
	old, known := k.stores[report.Store]
	s := storeState{has: report.Stamp, sent: old.sent, secured: report.Secured, invalid: invalid}
	if s.has == old.has {
		s.confirmed, s.invalid = old.confirmed, invalid || old.invalid
	}
	if s.has == s.sent || s.has == k.current.Load().stamp {
		s.confirmed = s.has.Revision
	}
	k.stores[report.Store] = s
	k.mu.Unlock()
	if !known || s != old {
		k.notify()
	}
	return nil
}

// updateFor returns what a store needs after its last report.
func (k *Keeper) updateFor(store uint64) keyspace.Update {
	upToDate := k.upToDate()
	k.mu.Lock()
	defer k.mu.Unlock()
	r, s := k.current.Load(), k.stores[store]
	if !upToDate || r.origin == offered || s.has == r.stamp || s.has.Revision > r.stamp.Revision {
		return keyspace.Update{Wanted: s.ahead(r)}
	}
	s.sent = r.stamp
	k.stores[store] = s
	return keyspace.Update{Catalog: r.body}
}

// storesWhere returns the ids of the stores that are not removed and meet a condition, in order.
func (k *Keeper) storesWhere(meets func(s *cluster.Store, state storeState, polled bool) bool) (ids []uint64) {
	all := k.o.Cluster.Stores()
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range all {
		if state, polled := k.stores[s.Meta.Id]; s.Removed() {
			delete(k.stores, s.Meta.Id)
		} else if meets(s, state, polled) {
			ids = append(ids, s.Meta.Id)
		}
	}
	return ids
}

// Unconfirmed returns the stores that are not known to enforce a revision or a later one.
func (k *Keeper) Unconfirmed(revision uint64) []uint64 {
	return k.storesWhere(func(_ *cluster.Store, state storeState, _ bool) bool {
		return state.enforces(k.current.Load()) < revision
	})
}

// AwaitStores is like Unconfirmed, but first waits some seconds for the stores that answer.
func (k *Keeper) AwaitStores(ctx context.Context, revision uint64) (unconfirmed []uint64) {
	k.await(ctx, confirmFor, func() bool {
		unconfirmed = k.Unconfirmed(revision)
		return !slices.ContainsFunc(unconfirmed, k.answers)
	})
	return unconfirmed
}

// SilentStores returns the stores that do not answer, and for which the drop of a keyspace would wait.
func (k *Keeper) SilentStores() []uint64 {
	return slices.DeleteFunc(k.storesWhere(func(*cluster.Store, storeState, bool) bool { return true }), k.answers)
}

func (k *Keeper) answers(store uint64) bool {
	s, err := k.o.Cluster.Store(store)
	return err == nil && s.Registered() && s.Answers(k.o.Env.Now())
}

// Unsecured returns the stores that have not reported in this term that they can enforce rights.
func (k *Keeper) Unsecured() []uint64 {
	return k.storesWhere(func(_ *cluster.Store, state storeState, _ bool) bool { return !state.secured })
}
