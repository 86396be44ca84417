package peer

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Removal of a replica:
//
//  1. The leader applies the membership change, but must not notify the removed peer yet.
//     A power cut could lose the leader's commit index; the group would then use the old
//     configuration and might need the peer's vote (S16 in tests/proof.md).
//  2. The leader commits another entry. A member that acknowledges it has durably
//     recorded the change as committed, and after a crash applies the change before it
//     counts votes. Once a quorum of the remaining members has, the peer is not needed.
//  3. The leader sends a Tombstone, a few times. A peer that misses them all asks the
//     scheduler for the region's leader after a long silence, and then asks that leader.
//  4. The peer first applies all its committed entries, because they may affect other
//     regions (pending_split.go). Then it answers waiting requests and has its data
//     destroyed (apply/destroy.go). A halted peer (quarantine.go) does not wait.
//
// A peer that applies its own removal takes no action. It no longer campaigns, but it
// still answers vote requests.

// Tombstone reports that the region at Epoch no longer needs this peer or, with
// TakenOver, that the region was merged into another. From is the sender, which the peer
// may query; it can be nil. Agreed answers such a query.
type Tombstone struct {
	Epoch     region.Epoch
	TakenOver bool
	From      *metapb.Peer
	Agreed    Agreed
}

// Stranger reports a message from a peer that is not a member and has an older
// configuration. About is the log index that the peer queries, or 0.
type Stranger struct {
	Peer  *metapb.Peer
	About uint64
}

func (Tombstone) peerMsg() {}
func (Stranger) peerMsg()  {}

// notices are the tombstones that a leader owes to removed peers.
type notices struct {
	owed []notice

	// known is an index whose commit proves that a quorum has durably recorded the latest
	// membership change as committed.
	known uint64
}

type notice struct {
	peer  *metapb.Peer
	about uint64 // the entry that it asks about; 0: none
	said  int
	ticks int // until it is sent again
}

// A notice is sent noticeTimes times, a heartbeat apart. Beyond maxNotices, removed peers
// have to ask.
const (
	noticeTimes = 5
	maxNotices  = 16
)

func (f *notices) owe(to *metapb.Peer, about uint64) {
	for i := range f.owed {
		if o := &f.owed[i]; o.peer.Id == to.Id {
			if about != 0 {
				o.about, o.said, o.ticks = about, 0, 0 // it waits for the answer
			}
			return
		}
	}
	if len(f.owed) < maxNotices {
		f.owed = append(f.owed, notice{peer: to, about: about})
	}
}

// onMembersChanged queues a notice for each peer that the change removed.
func (f *notices) onMembersChanged(was, now *metapb.Region, last uint64) {
	f.known = last + 1
	for _, p := range was.Peers {
		if region.PeerByID(now, p.Id) == nil {
			f.owe(p, 0)
		}
	}
}

// onLeading resets the notices. The new leader's first entry, at index last, spreads all
// earlier commits.
func (f *notices) onLeading(last uint64) { *f = notices{known: last} }

// sendNotices sends the tombstones that are due, or first proposes the entry of step 2.
func (p *Peer) sendNotices(out *Output) {
	f := &p.notices
	if len(f.owed) == 0 || !p.leads() {
		return
	}
	if p.raft.Committed() < f.known {
		if p.raft.Status().LastIndex < f.known {
			_, _, _ = p.raft.Propose(nil, nil) // rejected: the next tick tries again
		}
		return
	}
	kept := f.owed[:0]
	for _, o := range f.owed {
		if o.ticks--; o.ticks < 0 {
			o.said, o.ticks = o.said+1, p.config.HeartbeatTicks-1
			m := p.address(o.peer)
			m.IsTombstone = true
			if o.about != 0 {
				m.ExtraCtx = p.agreed(o.about).encode()
			}
			out.Messages = append(out.Messages, m)
		}
		if o.said < noticeTimes {
			kept = append(kept, o)
		}
	}
	clear(f.owed[len(kept):])
	f.owed = kept
}

// tickSilence counts a tick of silence, and asks the scheduler for the leader every
// StaleTicks.
func (p *Peer) tickSilence(out *Output) {
	if p.pendingSplit != nil {
		p.pendingSplit.ticks++
	}
	if p.leads() || p.raft.Quiesced() && p.state == active {
		p.silence = 0
		return
	}
	p.silence++
	r := p.region
	if torn := p.torn(); torn != nil {
		r = torn
	}
	if len(r.Peers) > 0 && p.silence%p.config.StaleTicks == 0 {
		out.Tasks = append(out.Tasks, &FindLeader{Region: r, Self: p.self})
	}
}

// torn returns the descriptor of a snapshot whose installation failed, or nil if there is
// none.
func (p *Peer) torn() *metapb.Region {
	if p.fault.halted && p.snapshots.installing() {
		return p.snapshots.install.snapshot.Region
	}
	return nil
}

func (p *Peer) onStranger(m Stranger) {
	if p.leads() && region.PeerByID(p.region, m.Peer.Id) == nil {
		p.notices.owe(m.Peer, m.About)
	}
}

// onTombstone removes this peer, if that is safe (step 4).
func (p *Peer) onTombstone(m Tombstone, out *Output) {
	now := region.EpochOf(p.region)
	member := region.PeerByID(p.region, p.self.Id) != nil
	switch {
	case p.fault.kept:
		return
	case !p.promises():
		out.Lifecycle = append(out.Lifecycle, &Unwanted{Region: p.region.Id, Peer: p.self.Id})
		return
	case !m.TakenOver && (m.Epoch.ConfVer < now.ConfVer || m.Epoch.ConfVer == now.ConfVer && member):
		return // the tombstone is stale
	case !m.TakenOver && !p.fault.halted && p.awaitsSplit(m, out):
		return
	case p.appliedIndex < p.raft.Committed() && !p.fault.halted:
		return // unapplied entries may create or end other regions; the tombstone will recur
	}
	p.remove(out)
}

// remove takes the peer out of its group for good.
func (p *Peer) remove(out *Output) {
	p.become(removed)
	p.leaveGroup(out)
	p.endSending(out)
	p.releaseArrived(out)
	p.Stop(&region.NotFound{Region: p.region.Id}, "the replica on this store was removed")
	p.maybeDestroy(out)
}

// maybeDestroy asks apply to destroy the replica once no apply task is pending and a
// crash cannot bring a snapshot back.
func (p *Peer) maybeDestroy(out *Output) {
	torn := p.torn()
	if p.snapshots.install != nil && torn == nil {
		out.Tasks = append(out.Tasks, &WantDurable{})
		return
	}
	if p.state == removed && (p.fault.halted || p.appliedIndex >= p.handedIndex) {
		p.become(destroying)
		out.Apply = append(out.Apply, &apply.Destroy{Region: p.region.Id, Self: p.self, Halted: p.fault.halted, PartlyInstalled: torn, Heirs: p.heirs})
	}
}
