package peer

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// reports decides when the region is reported to the scheduler: at an interval, on
// request, and when a replica falls behind or recovers.
type reports struct {
	ticks     int
	wait      int        // ticks for which a new leader may still put its report off
	asked     bool       // at the next tick
	now       bool       // in this round
	successor bool       // a leader has asked this peer to take over, and it has not reported since
	allSilent bool       // the next report names every silent replica as down (roll_call.go)
	unhealthy *unhealthy // as last reported; nil if all were healthy

	refusal *refusal.Refusal // of a scheduler command, not yet reported; may be nil

	size Size // as last reported
}

// CommandRejected reports why this store rejected a scheduler command.
type CommandRejected struct{ Refusal refusal.Refusal }

func (*CommandRejected) peerMsg() {}

// onCommandRejected reports the rejection to the scheduler. If leadership has moved, the
// new leader receives the command again.
func (p *Peer) onCommandRejected(m *CommandRejected) {
	if p.leads() {
		p.reports.refusal, p.reports.now = &m.Refusal, true
	}
}

// unhealthy are replicas that cannot be counted on.
type unhealthy struct {
	pending []*metapb.Peer    // left behind by the log
	down    []*pdpb.PeerStats // silent for long
}

// reviewTicks is how often a leader checks replicas that were healthy.
const reviewTicks = 10

// due counts a tick and reports whether a report is due; is returns the unhealthy replicas.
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

// awaitsFollowers reports whether a new leader should put its report off. Every follower is pending
// until it responds, which a new scheduler cannot tell from a lost majority.
func (p *Peer) awaitsFollowers() bool { return p.reports.wait > 0 && p.appliedTerm != p.role.Term }

func (u unhealthy) none() bool { return len(u.pending) == 0 && len(u.down) == 0 }

// same compares the replicas, not for how long they have been silent.
func (u unhealthy) same(o unhealthy) bool {
	return slices.EqualFunc(u.pending, o.pending, func(a, b *metapb.Peer) bool { return a.Id == b.Id }) &&
		slices.EqualFunc(u.down, o.down, func(a, b *pdpb.PeerStats) bool { return a.Peer.Id == b.Peer.Id })
}

// unhealthy returns a leader's pending and down replicas.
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
		patience := time.Duration(p.config.DownPeerTicks) * p.config.TickInterval
		if p.reports.allSilent || p.reports.saidDown(m.ID) {
			patience = min(patience, p.electionTimeout())
		}
		if silent := p.silenceOf(m, stores); silent >= patience {
			// To the scheduler 0 seconds mean that the replica is not down.
			u.down = append(u.down, &pdpb.PeerStats{Peer: other, DownSeconds: max(1, uint64(silent/time.Second))})
		}
	}
	return u
}

// saidDown reports whether the last report named a member as down.
func (r *reports) saidDown(id uint64) bool {
	return r.unhealthy != nil && slices.ContainsFunc(r.unhealthy.down, func(d *pdpb.PeerStats) bool { return d.Peer.Id == id })
}

// silenceOf returns for how long a member has not answered. Raft does not count the time in which
// the group slept, but the heartbeats between stores do.
func (p *Peer) silenceOf(m raft.MemberStatus, stores *Stores) time.Duration {
	store := region.PeerByID(p.region, m.ID).GetStoreId()
	return max(time.Duration(m.Silent)*p.config.TickInterval, stores.Of(store).Silent)
}

func (p *Peer) electionTimeout() time.Duration {
	return time.Duration(p.config.ElectionTicks) * p.config.TickInterval
}

// reportSize makes a leader report in this round if the scheduler does not have the present size.
func (p *Peer) reportSize() {
	p.reports.now = p.reports.now || p.leads() && p.reports.size != p.estimate.likely()
}

// reportTransfer makes the new leader of a transfer report before its next tick, because clients that
// watch the scheduler call the old one until then. It waits until no replica would count as pending.
func (p *Peer) reportTransfer(stores *Stores) {
	if p.reports.successor && p.leads() && p.appliedTerm == p.role.Term && p.unhealthy(stores).none() {
		p.reports.now = true
	}
}

// heartbeat reports the region to the scheduler.
func (p *Peer) heartbeat(out *Output) {
	if p.raft.Status().Role != raft.Leader {
		return // it has stepped down in this round, and would report every replica as healthy
	}
	u, refused := p.unhealthy(out.Stores), p.reports.refusal
	p.reports = reports{size: p.estimate.likely()}
	if !u.none() {
		p.reports.unhealthy = &u
	}
	report := &pdpb.RegionHeartbeatRequest{
		Region: p.region, Leader: p.self, Term: p.role.Term, PendingPeers: u.pending, DownPeers: u.down,
		ApproximateSize: p.reports.size.Bytes, ApproximateKeys: p.reports.size.Keys,
	}
	if refused != nil {
		refused.Attach(report)
	}
	out.Tasks = append(out.Tasks, &Heartbeat{Request: report})
}
