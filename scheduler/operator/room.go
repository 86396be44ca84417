package operator

import (
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Room is what the limits of the stores allow at one moment. It does not change.
type Room struct {
	view     *cluster.View
	limits   Limits
	incoming map[uint64]int
	origin   Origin
	charged  map[account]time.Time
}

// account is a store's limit of added or of removed replicas a minute, for operators of one origin.
type account struct {
	store  uint64
	adds   bool
	origin Origin
}

// Room returns the room for operators of an origin. Balancing takes no room from repairs.
func (c *Controller) Room(v *cluster.View, origin Origin) *Room {
	r := &Room{view: v, limits: c.limits, incoming: make(map[uint64]int), origin: origin, charged: maps.Clone(c.charged)}
	for _, o := range c.running {
		if o.Origin < origin {
			continue
		}
		for _, s := range o.Steps[o.at:] {
			if add, ok := s.(*AddLearner); ok {
				r.incoming[add.Peer.StoreId]++
			}
		}
	}
	return r
}

// NoAdd returns why a store cannot be given a replica now, or "" if it can.
func (r *Room) NoAdd(store uint64) string {
	var atOnce *int
	if r.limits.transfers != nil {
		atOnce = r.limits.transfers(store).Receive.AtOnce
	}
	switch {
	case atOnce != nil && *atOnce == 0:
		return "is paused for incoming replicas (flotilla transfers limit)"
	case atOnce != nil && r.incoming[store] >= *atOnce:
		return "has reached its limit of incoming replicas (flotilla transfers limit)"
	case atOnce == nil && r.incoming[store] >= r.limits.Incoming:
		return "has reached its limit of incoming replicas (schedule.max-snapshot-count)"
	case r.early(r.charged[account{store, true, r.origin}], r.limits.PerMinute(store).Add):
		return "has reached its limit of added replicas a minute"
	}
	return ""
}

// NoRemove returns why a store cannot lose a replica now, or "" if it can. A removal costs a silent
// store nothing.
func (r *Room) NoRemove(store uint64) string {
	if r.early(r.charged[account{store, false, r.origin}], r.limits.PerMinute(store).Remove) && storeAnswers(r.view, store) == nil {
		return "has reached its limit of removed replicas a minute"
	}
	return ""
}

func (r *Room) early(last time.Time, perMinute float64) bool {
	return perMinute > 0 && !last.IsZero() && r.view.Now.Sub(last).Minutes()*perMinute < 1
}

// charge notes when an operator added and removed replicas, for the stores that have a limit.
func (c *Controller) charge(o *Operator, now time.Time) {
	adds, removes := o.stores()
	for origin := range o.Origin + 1 {
		for _, store := range adds {
			if c.limits.PerMinute(store).Add > 0 {
				c.charged[account{store, true, origin}] = now
			}
		}
		for _, store := range removes {
			if c.limits.PerMinute(store).Remove > 0 {
				c.charged[account{store, false, origin}] = now
			}
		}
	}
}

// stores returns the stores that the remaining steps give a replica, and take one from.
func (o *Operator) stores() (adds, removes []uint64) { return changedStores(o.Steps[o.at:]) }

func changedStores(steps []Step) (adds, removes []uint64) {
	for _, s := range steps {
		if add, ok := s.(*AddLearner); ok {
			adds = append(adds, add.Peer.StoreId)
		} else if remove, ok := s.(*RemovePeer); ok {
			removes = append(removes, remove.Peer.StoreId)
		}
	}
	return adds, removes
}

// Outcome returns where the operator's region will be after the remaining steps.
func (o *Operator) Outcome(r *cluster.Region) cluster.Placement {
	p := r.Placement()
	adds, removes := o.stores()
	p.Stores = slices.DeleteFunc(p.Stores, func(s uint64) bool { return slices.Contains(adds, s) || slices.Contains(removes, s) })
	p.Stores = append(p.Stores, adds...)
	for _, s := range o.Steps[o.at:] {
		if transfer, ok := s.(*TransferLeader); ok {
			p.Leader = transfer.ToStore
		}
	}
	return p
}

// Outcomes calls expect for each region that an operator holds, with the place where it will be.
func (c *Controller) Outcomes(v *cluster.View, expect func(*cluster.Region, cluster.Placement)) {
	for _, o := range c.running {
		if r := v.Region(o.Region); r != nil {
			expect(r, o.Outcome(r))
		}
		if r := v.Region(o.Also); r != nil {
			expect(r, r.Placement())
		}
	}
}
