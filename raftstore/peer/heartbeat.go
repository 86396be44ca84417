package peer

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// reports say when the scheduler is told of the region again: at an interval,
// when something asked for it, and when a replica falls behind or comes back.
type reports struct {
	ticks     int
	asked     bool       // at the next tick
	now       bool       // in this round
	unhealthy *unhealthy // as last told; nil when all were well

	refusal *refusal.Refusal // of what the scheduler has asked for; nil: none that it does not know

	written apply.Written // since then
}

// WishRefused says why this store does not do what the scheduler has asked a leader for.
type WishRefused struct{ Refusal refusal.Refusal }

func (*WishRefused) peerMsg() {}

// onCommandRejected lets the scheduler know. Another leader hears of its wish anew.
func (p *Peer) onCommandRejected(m *WishRefused) {
	if p.leads() {
		p.reports.refusal, p.reports.now = &m.Refusal, true
	}
}

// unhealthy are replicas that cannot be counted on.
type unhealthy struct {
	pending []*metapb.Peer    // left behind by the log
	down    []*pdpb.PeerStats // silent for long
}

// reviewTicks is how often a leader looks after replicas that were well.
const reviewTicks = 10

// due says whether to report now; is looks after the replicas.
func (r *reports) due(every int, is func() unhealthy) bool {
	r.ticks++
	if r.asked || r.ticks >= every {
		return true
	}
	if r.unhealthy != nil {
		return !r.unhealthy.same(is())
	}
	return r.ticks%reviewTicks == 0 && !is().none()
}

func (u unhealthy) none() bool { return len(u.pending) == 0 && len(u.down) == 0 }

// same compares the replicas, not for how long they have been silent.
func (u unhealthy) same(o unhealthy) bool {
	return slices.EqualFunc(u.pending, o.pending, func(a, b *metapb.Peer) bool { return a.Id == b.Id }) &&
		slices.EqualFunc(u.down, o.down, func(a, b *pdpb.PeerStats) bool { return a.Peer.Id == b.Peer.Id })
}

// unhealthy looks after the other replicas of a leader.
func (p *Peer) unhealthy(stores *Stores) (u unhealthy) {
	first := p.log.FirstIndex()
	for _, m := range p.raft.Status().Progress {
		other := region.PeerByID(p.region, m.ID)
		if other == nil || m.ID == p.self.Id {
			continue
		}
		if m.Match+1 < first {
			u.pending = append(u.pending, other)
		}
		silent := time.Duration(m.Silent) * p.config.TickInterval
		silent = max(silent, stores.Of(other.StoreId).Silent) // while the group slept
		if silent >= time.Duration(p.config.DownPeerTicks)*p.config.TickInterval {
			u.down = append(u.down, &pdpb.PeerStats{Peer: other, DownSeconds: uint64(silent / time.Second)})
		}
	}
	return u
}

// heartbeat reports the region to the scheduler.
func (p *Peer) heartbeat(out *Output) {
	u, written, refused := p.unhealthy(out.Stores), p.reports.written, p.reports.refusal
	p.reports = reports{}
	if !u.none() {
		p.reports.unhealthy = &u
	}
	report := &pdpb.RegionHeartbeatRequest{
		Region: p.region, Leader: p.self, Term: p.role.Term, PendingPeers: u.pending, DownPeers: u.down,
		ApproximateSize: p.estimate.size.Bytes, ApproximateKeys: p.estimate.size.Keys,
		BytesWritten: written.Bytes, KeysWritten: written.Keys + written.Deletes,
	}
	if refused != nil {
		refused.Attach(report)
	}
	out.Tasks = append(out.Tasks, &Heartbeat{Request: report})
}
