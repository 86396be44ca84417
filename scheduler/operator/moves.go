package operator

import (
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// Move is a replica that a running operator gives to a store.
type Move struct {
	Region uint64
	From   uint64       // the store that loses a replica for it, or 0
	To     *metapb.Peer // the new replica

	// Ahead is how many steps come before the replica is copied. It is 0 while it is copied, and
	// negative afterwards.
	Ahead int
	Step  string // the operator's current step

	Name, By, Why string // as in Operator
	Origin        Origin
	Began         time.Time
	Hitch         string // as in Record
}

// Moves returns the moves of the running operators, ordered by region id.
func (c *Controller) Moves() (moves []Move) {
	for _, o := range c.running {
		moves = append(moves, o.moves()...)
	}
	return moves
}

// MovesOf returns the moves of a region's operator.
func (c *Controller) MovesOf(region uint64) []Move {
	if o := c.holds[region]; o != nil && o.Region == region {
		return o.moves()
	}
	return nil
}

func (o *Operator) moves() (moves []Move) {
	_, removes := changedStores(o.Steps)
	for i, s := range o.Steps {
		add, adds := s.(*AddLearner)
		if !adds {
			continue
		}
		m := Move{
			Region: o.Region, To: add.Peer, Ahead: i - o.at, Step: o.Steps[o.at].String(),
			Name: o.Name, By: o.By, Why: o.Why, Origin: o.Origin, Began: o.began, Hitch: o.hitch,
		}
		if len(moves) < len(removes) {
			m.From = removes[len(moves)]
		}
		moves = append(moves, m)
	}
	return moves
}

// Prolong restarts the time-out of the step that copies a region to a store, if there is one. A copy
// that advances, or waits for a limit, is not stuck however long it takes.
func (c *Controller) Prolong(region, store uint64, now time.Time) {
	o := c.holds[region]
	if o == nil || o.Region != region {
		return
	}
	if add, adds := o.Steps[o.at].(*AddLearner); adds && add.Peer.StoreId == store {
		o.stepBegan = now
	}
}
