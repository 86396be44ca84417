package peer

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// An idle region sleeps: no tick, no message. raft/quiescence.go tells how a group
// falls asleep and wakes; raftstore/liveness.go how stores tell each other that they
// live. This is what lies between:
//
//  1. A leader that had nothing to do for a while notes the trust in which each
//     member's store answers this one, and asks Raft to let the group sleep. Members
//     on silent stores are not waited for. It does not ask while a store that is
//     not silent has said nothing of its trust.
//  2. A follower that falls asleep notes in which time of its own store's trust it
//     did. When that trust ends, or there is none, it wakes, and waits a whole
//     election time-out. Nothing else on this side wakes it.
//  3. So a store that still answers in the trust of 1 has followers that sleep, or
//     have just been woken, and the lease counts from when the sign that it answered
//     was sent. INVARIANT: the trust of 1 is noted before the heartbeat that sends the
//     group to sleep, and that of 2 is read after it has arrived, so it is never an
//     older one: a follower is not woken for the end of a trust before the one its
//     leader relies on.
//  4. When what a store says of its trust changes, when it falls silent or comes
//     back, the leaders with a member there wake. They fall asleep again by 1.
//  5. A read at a sleeping leader renews the lease from the answers of the stores
//     and wakes nobody. Anything else wakes the group.
//  6. Now and then a sleeping peer is told to look around (Nap): it reports to the
//     scheduler and cuts its log.

// sleep is what a peer must remember of its group's sleep.
type sleep struct {
	idle    int    // ticks since something was done
	last    uint64 // of the log, at the last tick
	applied uint64

	// Of a leader that has sent its group to sleep: the members, and the trust of the
	// store of each then.
	members *metapb.Region
	trusts  []Trust

	// Of a follower that sleeps: this store's trust in its leader's store then.
	trusted uint64
}

// ErrLeaseRenewed answers a read at a sleeping leader: it has a lease again.
var ErrLeaseRenewed = errors.New("the lease is renewed")

// Asleep says that the peer needs no ticks.
func (p *Peer) Asleep() bool { return p.fault.reason == "" && p.raft.Quiesced() && !p.needsTicks() }

// Trim gives back memory that is only room for more.
func (p *Peer) Trim() {
	if len(p.proposals.placed) == 0 {
		p.proposals.placed = nil
	}
	if len(p.lease.sent) == 0 {
		p.lease.sent = nil
	}
	if cap(p.gc.samples) > len(p.gc.samples) {
		p.gc.samples = slices.Clone(p.gc.samples)
	}
}

// needsTicks says that something other than Raft waits for the clock.
func (p *Peer) needsTicks() bool {
	return p.snapshots.install != nil || p.snapshots.arrived != nil || len(p.snapshots.sending) > 0 ||
		p.merge.closed() || p.merge.claim != nil || p.merge.commit != 0 || len(p.notices.owed) > 0
}

// onNap is the little that a sleeping peer does by the clock.
func (p *Peer) onNap(m Nap, out *Output) {
	p.gc.onTick(m.Durable)
	p.collectLog(out)
	p.reports.now = p.reports.now || p.leads()
}

// onStoreChanged: another store fell silent or came back, or says something new of
// its trust in this one.
func (p *Peer) onStoreChanged(m StoreChanged) {
	if p.leads() && region.PeerOn(p.region, m.Store) != nil {
		p.sleep.idle = 0
		p.raft.Wake()
	}
}

// maybeSleep lets the group sleep when nothing was done for a while. It is called
// every tick.
func (p *Peer) maybeSleep(out *Output) {
	if p.config.HibernateTicks == 0 || !p.leads() {
		return
	}
	if p.busy() {
		p.sleep.idle, p.sleep.last, p.sleep.applied = 0, p.lastIndex, p.appliedIndex
		return
	}
	if p.sleep.idle++; p.sleep.idle < p.config.HibernateTicks {
		return
	}
	trusts, down, known := p.trusts(out.Stores)
	switch {
	case !known:
		return
	case !p.relies(trusts):
		p.raft.Wake() // a round that began in another trust does not count
		p.sleep.members, p.sleep.trusts = p.region, trusts
	}
	p.raft.Quiesce(down...)
}

// busy says that there is something to do, or was since the last tick.
func (p *Peer) busy() bool {
	return p.lastIndex != p.sleep.last || p.appliedIndex != p.sleep.applied || p.appliedIndex != p.lastIndex ||
		len(p.proposals.waiting)+len(p.proposals.placed) > 0 || p.reads.any() ||
		p.transferring() || p.checks() || p.lease.held != 0 || p.needsTicks() || p.estimate.asked != noScan || p.estimate.needs(p.config) != noScan
}

// trusts are those in which the members' stores answer this one, and the members
// on silent stores; known is false when one of the others has not answered yet.
func (p *Peer) trusts(stores *Stores) (trusts []Trust, down []uint64, known bool) {
	trusts = make([]Trust, len(p.region.Peers))
	for i, m := range p.region.Peers {
		if m.Id == p.self.Id {
			continue
		}
		other := stores.Of(m.StoreId)
		switch {
		case other.Silent != 0:
			down = append(down, m.Id)
		case other.Trust == Trust{}:
			return nil, nil, false
		default:
			trusts[i] = other.Trust
		}
	}
	return trusts, down, true
}

// relies says whether these trusts are those noted.
func (p *Peer) relies(trusts []Trust) bool {
	if p.sleep.members != p.region || len(trusts) != len(p.sleep.trusts) {
		return false
	}
	for i := range trusts {
		if trusts[i] != p.sleep.trusts[i] {
			return false
		}
	}
	return true
}

// renewLease gives a sleeping leader the lease that its followers' stores vouch for,
// and says whether it runs now.
func (p *Peer) renewLease(now time.Duration, stores *Stores) bool {
	from := p.raft.QuiescentLease(func(id uint64) uint64 {
		if id == p.self.Id {
			return uint64(now)
		}
		for i, m := range p.region.Peers {
			if m.Id != id || p.sleep.members != p.region {
				continue
			}
			if other := stores.Of(m.StoreId); other.Trust == p.sleep.trusts[i] && p.sleep.trusts[i] != (Trust{}) {
				return uint64(other.Heard)
			}
		}
		return 0
	})
	if from == 0 {
		return false
	}
	p.lease.until = max(p.lease.until, time.Duration(from)+p.lease.length)
	return int64(now) < p.lease.published()
}

// answerSleeping answers the reads that came while the group sleeps: with a renewed
// lease, or as any other read.
func (p *Peer) answerSleeping(now time.Duration, out *Output) {
	if len(p.reads.sleeping) == 0 {
		return
	}
	replies := p.reads.sleeping
	p.reads.sleeping = nil
	if !p.renewLease(now, out.Stores) {
		p.reads.waiting = append(p.reads.waiting, replies...)
		return
	}
	p.publish() // before they look
	for _, reply := range replies {
		reply.AnswerRead(p.view, ErrLeaseRenewed)
	}
}

// noteTrust notes in which trust a follower was sent to sleep, by a heartbeat that
// says where the log ends.
func (p *Peer) noteTrust(m *eraftpb.Message, stores *Stores) {
	if m.MsgType == eraftpb.MessageType_MsgHeartbeat && m.Index != 0 && p.raft.Quiesced() {
		p.sleep.trusted = stores.Of(p.leaderStore()).Trusted
	}
}

// watchLeader wakes a follower whose leader's store is not trusted as it was.
func (p *Peer) watchLeader(stores *Stores) {
	if p.raft.Role() == raft.Leader || !p.raft.Quiesced() {
		return
	}
	if now := stores.Of(p.leaderStore()).Trusted; now == 0 || now != p.sleep.trusted {
		p.raft.Wake()
	}
}

func (p *Peer) leaderStore() uint64 { return region.PeerByID(p.region, p.raft.Leader()).GetStoreId() }
