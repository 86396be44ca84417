package peer

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// How a peer that has been removed goes:
//
//  1. The leader applies the change. It owes the peer a word, but may not give it yet:
//     if it lost power now, with its commit index, the group would go on by the old
//     configuration, and might need the peer to elect anybody (S16).
//  2. It has another entry committed. Whoever acknowledges that one has made durable
//     that the change is committed, and after a crash applies it before he votes by
//     it. A quorum of those who stay has: nobody needs the peer any more.
//  3. The leader says so (Tombstone), a few times. A peer that did not hear it asks the
//     scheduler after long silence who leads the region, and that leader.
//  4. A peer that has applied all that is committed of its log, since that may concern
//     other regions (reprieve.go), answers whoever waits and has itself destroyed
//     (apply/destroy.go, raftstore/destroy.go). One that can apply nothing more
//     (quarantine.go) does not wait for it.
//
// A peer that applies its own removal does nothing about it. It is no voter in its
// own eyes and so does not campaign, and it still votes for those who ask.

// Tombstone tells a peer that the region of that epoch goes on without it.
// TakenOver: no region goes on, it has become part of another one. From says so, and can
// be asked; nil if nobody can. Agreed answers what was asked.
type Tombstone struct {
	Epoch     region.Epoch
	TakenOver bool
	From      *metapb.Peer
	Agreed    Agreed
}

// Stranger: a peer that is no member, and whose configuration is older than ours,
// has shown itself. It asks about an entry of its log, unless that is 0.
type Stranger struct {
	Peer  *metapb.Peer
	About uint64
}

func (Tombstone) peerMsg() {}
func (Stranger) peerMsg()  {}

// notices are what a leader owes to peers that are no members any more.
type notices struct {
	owed []notice

	// known is an index: when it is committed, a quorum has the newest change of
	// members durable as committed.
	known uint64
}

type notice struct {
	peer  *metapb.Peer
	about uint64 // the entry that it asks about; 0: none
	said  int
	ticks int // until it is said again
}

// A farewell is said that often, a heartbeat apart; more than maxNotices at a time
// are left to the peers' own questions.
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

// onMembersChanged notes whom the change has left out.
func (f *notices) onMembersChanged(was, now *metapb.Region, last uint64) {
	f.known = last + 1
	for _, p := range was.Peers {
		if region.PeerByID(now, p.Id) == nil {
			f.owe(p, 0)
		}
	}
}

// onLeading begins anew: this leader's first entry, the last of its log, tells
// everybody what was committed before.
func (f *notices) onLeading(last uint64) { *f = notices{known: last} }

// sendNotices tells those who may be told, and has an entry committed if that takes one.
func (p *Peer) sendNotices(out *Output) {
	f := &p.notices
	if len(f.owed) == 0 || !p.leads() {
		return
	}
	if p.raft.Committed() < f.known {
		if p.raft.Status().LastIndex < f.known {
			_, _, _ = p.raft.Propose(nil, nil) // refused: the next tick tries again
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

// tickSilence counts a tick of silence, and has the scheduler asked when it lasts.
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

// torn is the region that a snapshot was to make of this one, and cannot; nil when
// the rows are those of the region.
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

// onTombstone begins the end of this peer.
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
		return // about an earlier life of the configuration
	case !m.TakenOver && !p.fault.halted && p.awaitsSplit(m, out):
		return
	case p.appliedIndex < p.raft.Committed() && !p.fault.halted:
		return // what is left may make or end other regions; it will be said again
	}
	p.become(removed)
	p.leaveGroup(out)
	p.endSending(out)
	p.releaseArrived(out)
	p.Stop(&region.NotFound{Region: p.region.Id}, "the replica on this store was removed")
	p.maybeDestroy(out)
}

// maybeDestroy asks for the end once nothing of this peer is with apply, and no snapshot
// that a crash would bring back.
func (p *Peer) maybeDestroy(out *Output) {
	torn := p.torn()
	if p.snapshots.install != nil && torn == nil {
		out.Tasks = append(out.Tasks, &WantDurable{})
		return
	}
	if p.state == removed && (p.fault.halted || p.appliedIndex >= p.handedIndex) {
		p.become(destroying)
		out.Apply = append(out.Apply, &apply.Destroy{Region: p.region.Id, Self: p.self, Halted: p.fault.halted, Torn: torn})
	}
}
