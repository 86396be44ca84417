package gcservice

import (
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// While rights are on, one user cannot take all holds, and all users leave some to the backups of
// administrators.
const (
	maxHoldsOfUser  = safepoint.MaxHolds / 10
	maxHoldsOfUsers = safepoint.MaxHolds - maxHoldsOfUser
)

// request decides what one call may do to the state.
type request struct {
	state *safepoint.State
	now   uint64
	life  time.Duration
	index *keyspace.Index // nil if the catalog is unknown
	who   keyspace.Caller
	host  string

	gateway bool // the caller is one
}

// shared reports whether several applications may use the cluster.
func (r request) shared() bool {
	return r.index == nil || r.index.Access.Enabled ||
		slices.ContainsFunc(r.index.Keyspaces, func(k keyspace.Keyspace) bool { return k.State != keyspace.Tombstone })
}

// limit returns how far the caller may move a safe point towards target. A target in the future
// stays, so that the state refuses it.
func (r request) limit(target uint64) uint64 {
	if !r.shared() || target > r.now {
		return target
	}
	return min(target, safepoint.NewRound(r.now, r.life).Wanted)
}

func (r request) advanceGC(target uint64) error {
	if r.shared() && target <= r.now { // the caller may assume that the other safe point has reached target
		target = min(r.limit(target), r.state.Txn)
	}
	return r.state.AdvanceGC(target)
}

// restricted reports whether rights limit the caller. While the catalog is unknown, package access
// admits no caller that they could limit.
func (r request) restricted() bool {
	return r.index != nil && r.index.Access.Enabled && !r.who.Privileged
}

// checkOwner refuses a change of a hold unless the caller may make it.
func (r request) checkOwner(h safepoint.Hold) error {
	switch {
	case !r.restricted():
		return nil
	case !slices.Contains(r.index.Access.Hold, r.who.User) && !r.index.MayBackUp(r.who) && !r.forSnapshot(h):
		return keyspace.Denied.Errorf("user %q needs the right hold to hold back garbage collection", r.who.User)
	case slices.ContainsFunc(r.state.Holds, func(old safepoint.Hold) bool { return old.Key() == h.Key() && old.Owner != r.who.User }):
		return keyspace.Denied.Errorf("%s %q %s: choose another name", h.Kind, h.Name, keyspace.ForeignHold)
	}
	return nil
}

// checkRoom refuses a new hold above the limits of users.
func (r request) checkRoom(h safepoint.Hold) error {
	own := 0
	for _, old := range r.state.Holds {
		if old.Key() == h.Key() {
			return nil
		}
		if old.Owner == h.Owner {
			own++
		}
	}
	if r.restricted() && (own >= maxHoldsOfUser || len(r.state.Holds) >= maxHoldsOfUsers) {
		return safepoint.Refuse(safepoint.Conflict, "a user may have %d barriers and service safe points, and all users %d: release one first", maxHoldsOfUser, maxHoldsOfUsers)
	}
	return nil
}

func (r request) hold(kind safepoint.Kind, name string, at uint64, ttl time.Duration) (safepoint.Hold, error) {
	h := safepoint.Hold{Kind: kind, Name: name, From: r.host, At: at}
	if !r.who.Privileged {
		h.Owner = r.who.User
	}
	if err := r.checkOwner(h); err != nil {
		return safepoint.Hold{}, err
	}
	if err := r.checkRoom(h); err != nil {
		return safepoint.Hold{}, err
	}
	if passed := r.keyspacePointFor(name); at < passed {
		return safepoint.Hold{}, safepoint.Refuse(safepoint.TooLate,
			"%v is behind the safe point %d of a keyspace with a shorter history: older versions may be deleted already", &h, passed)
	}
	if err := h.CheckPromotion(r.promoted()); err != nil {
		return safepoint.Hold{}, err
	}
	return r.state.SetHold(r.now, h, ttl)
}

// promoted returns the time of the cluster's last promotion, or 0.
func (r request) promoted() uint64 {
	if r.index == nil {
		return 0
	}
	return r.index.Standby.Promoted
}

func (r request) release(kind safepoint.Kind, name string) (*safepoint.Hold, error) {
	if err := r.checkOwner(safepoint.Hold{Kind: kind, Name: name}); err != nil {
		return nil, err
	}
	return r.state.Release(kind, name)
}

// forSnapshot reports whether a hold is that of a gateway, which reads a keyspace for etcd's
// Snapshot. A gateway has no permissions of its own, so an administrator could not allow it.
func (r request) forSnapshot(h safepoint.Hold) bool {
	return r.gateway && h.Kind == safepoint.Service && strings.HasPrefix(h.Name, etcdrow.SnapshotHoldPrefix)
}
