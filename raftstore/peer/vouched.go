package peer

import "time"

// publishTrusts shows the trusts that a sleeping leader relies on (quiesce.go), so that others can
// check its lease without unpacking it. They are withdrawn before a message can wake a follower.
func (p *Peer) publishTrusts() {
	relies := p.lease.Allowed() && p.sleep.members == p.region && p.raft.Quiesced()
	if shown := p.view.trusts.Load() != nil; relies && !shown {
		p.view.trusts.Store(new(p.sleep.trusts))
	} else if !relies && shown {
		p.view.trusts.Store(nil)
	}
}

// Vouched reports whether the view is that of a sleeping leader which renewLease would give a lease
// of the given length now. A group does not sleep in a joint configuration.
func (v *View) Vouched(now, lease time.Duration, stores *Stores) bool {
	trusts, margin := v.trusts.Load(), 0
	if trusts == nil {
		return false
	}
	for i, m := range v.Region.Peers {
		other := stores.Of(m.StoreId)
		switch trust := (*trusts)[i]; {
		case !votes(m):
		case m.Id == v.Self.Id, trust != Trust{} && trust == other.Trust && now < other.Heard+lease:
			margin++
		default:
			margin--
		}
	}
	return margin > 0
}

func (v *View) endLease() {
	v.lease.Store(0)
	v.trusts.Store(nil)
}
