package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
)

const (
	// requestWait is how long a request waits for the steps that it has begun.
	requestWait = 25 * time.Second

	// archiveWait is that time for SetState, whose callers expect an answer at once.
	archiveWait = 2 * time.Second
)

// Spec describes a new keyspace.
type Spec = lifecycle.Spec

// Create creates a keyspace, or joins its creation, and returns when the running stores serve it. If
// that takes too long, the creation continues after the error.
func (k *Keeper) Create(ctx context.Context, s Spec) (*keyspace.Keyspace, error) {
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	if err := k.checkReservation(ctx, s); err != nil {
		return nil, err
	}
	id, err := k.begin(ctx, s.Name, func(c *keyspace.Catalog) error { return k.create(c, s) })
	if err != nil {
		return nil, err
	}
	return k.awaitCreation(ctx, id, s.Name)
}

// EnsureDefault implements the client's EnsureDefaultKeyspace. Its errors contain no keys.
func (k *Keeper) EnsureDefault(ctx context.Context) error {
	if k.o.Cluster.Kind() == kind.Undecided {
		k.first.Add(1)
		defer k.first.Add(-1)
	}
	id, err := k.begin(ctx, keyspace.DefaultName, func(c *keyspace.Catalog) error {
		switch holds := k.o.Cluster.Kind(); {
		case c.Reservation != keyspace.Unreserved:
			return nil
		case holds == kind.Transactional:
			return keyspace.NotFound.Errorf("this cluster has no keyspaces of API V2: run flotilla keyspace create DEFAULT")
		}
		return k.create(c, Spec{Name: keyspace.DefaultName})
	})
	if err == nil {
		_, err = k.awaitCreation(ctx, id, keyspace.DefaultName)
	}
	switch entry, _ := errcode.Of(err); {
	case errors.As(err, new(*lifecycle.NotEmpty)):
		return keyspace.NotFound.Errorf("V1 clients have keys in the ranges of API V2: run flotilla keyspace create DEFAULT to see one")
	case entry.Code == errcode.FailedPrecondition && !errors.As(err, new(*keyspace.Refusal)):
		return keyspace.NotFound.Errorf("%v", err)
	}
	return err
}

// CreatesDefault reports whether the first write of an undecided cluster is creating DEFAULT.
func (k *Keeper) CreatesDefault() bool { return k.first.Load() > 0 }

func (k *Keeper) create(c *keyspace.Catalog, s Spec) error {
	if len(s.Prefix) == 0 && c.Reservation == keyspace.Unreserved {
		if err := lifecycle.CheckReservable(k.o.Cluster.View()); err != nil {
			return err
		}
	}
	return lifecycle.Create(c, s, k.o.Cluster.Kind(), k.o.Clock.Now())
}

// checkReservation looks for keys in the ranges of API V2 before anything changes.
func (k *Keeper) checkReservation(ctx context.Context, s Spec) error {
	x, err := k.Index()
	if err != nil || len(s.Prefix) > 0 || x.Reservation != keyspace.Unreserved || k.o.Cluster.Kind() != kind.Transactional {
		return err
	}
	if err := k.create(x.Clone(), s); err != nil {
		return err
	}
	err = k.o.Work(ctx, &lifecycle.Job{Action: lifecycle.CheckUnused, Kind: kind.Transactional, Ranges: lifecycle.ReservedRanges()})
	if k.current.Load().index.Reservation != keyspace.Unreserved {
		return nil // another request was faster, so the keys may be those of its keyspace
	}
	return err
}

// begin makes a change after which the named keyspace exists, and returns its id.
func (k *Keeper) begin(ctx context.Context, name string, edit func(*keyspace.Catalog) error) (uint32, error) {
	existed := false
	x, err := k.Change(ctx, func(c *keyspace.Catalog) error {
		if existed = c.Named(name) != nil; c.Reservation == keyspace.Unreserved {
			k.mu.Lock()
			k.undone = nil
			k.mu.Unlock()
		}
		return edit(c)
	})
	if err != nil {
		return 0, err
	}
	id := x.Named(name).ID
	if !existed {
		k.o.Event(ctx, eventKind, fmt.Sprintf("keyspace %s is created with id %d", name, id))
	}
	return id, nil
}

func (k *Keeper) awaitCreation(ctx context.Context, id uint32, name string) (*keyspace.Keyspace, error) {
	switch is := k.awaitState(ctx, requestWait, id, keyspace.Creating); {
	case is == nil || is.State == keyspace.Tombstone:
		k.mu.Lock()
		defer k.mu.Unlock()
		return nil, cmp.Or(k.undone, errcode.New(errcode.FailedPrecondition, fmt.Sprintf("the creation of keyspace %s was canceled", name)))
	case is.State == keyspace.Creating:
		return nil, k.unfinished(is)
	default:
		k.AwaitStores(ctx, k.current.Load().stamp.Revision)
		return is, nil
	}
}

// awaitState waits until a keyspace has left a state. It returns the keyspace, or nil if it is gone.
func (k *Keeper) awaitState(ctx context.Context, limit time.Duration, id uint32, leaves keyspace.State) (is *keyspace.Keyspace) {
	k.await(ctx, limit, func() bool {
		is = k.current.Load().index.WithID(id)
		return is == nil || is.State != leaves
	})
	return is
}

func (k *Keeper) unfinished(is *keyspace.Keyspace) error {
	why := cmp.Or(k.Waits(is.ID), "the stores have not responded")
	if k.term.Err() != nil {
		why = "the scheduler's leader has changed"
	}
	return errcode.New(errcode.Unavailable, fmt.Sprintf("keyspace %s is still %s, because %s; the scheduler continues: see flotilla keyspace list", is.Name, is.State, why))
}

// SetState makes one of PD's transitions. Enabling undoes a drop. Archiving drops the keyspace now,
// and it then becomes a tombstone by itself; the result may show a state on the way.
func (k *Keeper) SetState(ctx context.Context, id uint32, to keyspace.State) (*keyspace.Keyspace, error) {
	drops := to == keyspace.Archived || to == keyspace.Tombstone
	if is := k.current.Load().index.WithID(id); drops && is != nil && is.State == keyspace.Tombstone {
		return is, nil
	}
	is, err := k.edit(ctx, id, func(c *keyspace.Catalog, space *keyspace.Keyspace) error {
		return lifecycle.SetState(c, space, to, k.o.Clock.Now())
	})
	if err == nil && drops && is.State != to {
		is = cmp.Or(k.awaitState(ctx, archiveWait, id, is.State), is)
	}
	return is, err
}

// Drop disables a keyspace, and has its data deleted now or after lifecycle.DropDelay. It does not
// wait for that. Of a keyspace that is being created, it only cancels the creation.
func (k *Keeper) Drop(ctx context.Context, id uint32, now bool) (*keyspace.Keyspace, error) {
	delay := lifecycle.DropDelay
	if now {
		delay = 0
	}
	return k.edit(ctx, id, func(c *keyspace.Catalog, space *keyspace.Keyspace) error {
		now, latest := k.timeBounds()
		if delay > 0 {
			now = latest
		}
		return lifecycle.Drop(c, space, now, delay)
	})
}

// SetQuota changes the limits that are not nil.
func (k *Keeper) SetQuota(ctx context.Context, id uint32, size, requests *uint64) (*keyspace.Keyspace, error) {
	return k.edit(ctx, id, func(_ *keyspace.Catalog, space *keyspace.Keyspace) error {
		q := keyspace.Quota{Bytes: *cmp.Or(size, &space.Quota.Bytes), Requests: *cmp.Or(requests, &space.Quota.Requests)}
		lifecycle.SetQuota(space, q, k.sizes.measure(k.current.Load().index, k.o.Cluster.View(), 0)[id].Bytes)
		return nil
	})
}

// SetConfig sets keys of a keyspace's configuration, and deletes those whose value is nil.
func (k *Keeper) SetConfig(ctx context.Context, id uint32, changes map[string]*string) (*keyspace.Keyspace, error) {
	return k.edit(ctx, id, func(_ *keyspace.Catalog, space *keyspace.Keyspace) error { return lifecycle.SetConfig(space, changes) })
}

// edit changes one keyspace, and records the event.
func (k *Keeper) edit(ctx context.Context, id uint32, change func(*keyspace.Catalog, *keyspace.Keyspace) error) (*keyspace.Keyspace, error) {
	var before *keyspace.Keyspace
	x, err := k.Change(ctx, func(c *keyspace.Catalog) error {
		space, err := lifecycle.Find(c, id)
		if err != nil {
			return err
		}
		before = k.current.Load().index.WithID(id)
		return change(c, space)
	})
	if err != nil {
		return nil, err
	}
	after := x.WithID(id)
	if what := describe(before, after); what != "" {
		k.o.Event(ctx, eventKind, "keyspace "+after.Name+" "+what)
	}
	return after, nil
}

func describe(before, after *keyspace.Keyspace) string {
	switch {
	case after.State == keyspace.Tombstone:
		return "is dropped before it was ready"
	case after.DropAt != before.DropAt && after.DropAt != 0:
		return "is dropped, and its data is deleted from " + time.Unix(after.DropAt, 0).UTC().Format(time.RFC3339)
	case after.DropAt != before.DropAt:
		return "is enabled, which undoes its drop"
	case after.State != before.State:
		return "is " + strings.ToLower(string(after.State))
	case after.Quota != before.Quota:
		return fmt.Sprintf("has a quota of %d bytes and %d requests a second (0 is no limit)", after.Quota.Bytes, after.Quota.Requests)
	case after.History() != before.History():
		h := after.History()
		return fmt.Sprintf("has a life time of %v (0s is the cluster's), and follow-compaction is %t", h.LifeTime, h.FollowCompaction)
	case after.DividesDeletions() != before.DividesDeletions():
		return fmt.Sprintf("has set divide-deletions to %t", after.DividesDeletions())
	case !maps.Equal(after.Config, before.Config):
		return "has a new configuration"
	}
	return ""
}
