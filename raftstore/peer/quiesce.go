package peer

import (
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Hibernation: an idle region gets no ticks and sends no messages. raft/quiescence.go
// describes how a group sleeps and wakes. Heartbeats between stores replace those of the
// region; a Trust is an unbroken period in which one store receives another's.
//
//  1. An idle leader records the Trust that each member's store has reported, and asks
//     Raft to quiesce. It ignores members on silent stores, but waits for any other store
//     that has reported no Trust.
//  2. A follower that falls asleep records its own store's Trust in the leader's store.
//     When that Trust ends, or if there is none, the follower wakes and waits a full
//     election time-out. Its store wakes it for no other reason.
//  3. So while a store reports the Trust of step 1, its followers sleep or have only just
//     woken. The lease counts from the sending of the last heartbeat that the store
//     answered. INVARIANT: step 1 precedes the Raft heartbeat that starts the sleep, and
//     step 2 follows it. A follower therefore never wakes for the end of an older Trust
//     than the one its leader relies on.
//  4. When a store reports another Trust, falls silent or returns, the leaders with a
//     member there wake, and start again at step 1.
//  5. A read at a sleeping leader renews the lease from the stores' responses without
//     waking the group. Any other request wakes it.
//  6. An occasional Nap lets a sleeping peer report to the scheduler, compact its log and
//     correct its size. In between, its owner keeps it packed (packed.go).

// sleep is a peer's hibernation state.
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

// Asleep reports whether the peer needs no ticks.
func (p *Peer) Asleep() bool { return p.fault.reason == "" && p.raft.Quiesced() && !p.needsTicks() }

// Trim releases spare capacity.
func (p *Peer) Trim() {
	if len(p.proposals.placed) == 0 {
		p.proposals.placed = nil
	}
	p.lease.Trim()
	p.gc.flushed.Trim()
}

// needsTicks reports whether something other than Raft waits for the clock.
func (p *Peer) needsTicks() bool {
	return p.snapshots.install != nil || p.snapshots.arrived != nil || len(p.snapshots.sending) > 0 ||
		p.merge.closed() || p.merge.claim != nil || p.merge.commit != 0 || len(p.notices.owed) > 0
}

// onNap does the periodic work of a sleeping peer.
func (p *Peer) onNap(m Nap, out *Output) {
	p.gc.onTick(m.Durable)
	p.collectLog(out)
	p.surveyAsleep(out)
	p.reports.now = p.reports.now || p.leads()
}

// onStoreChanged wakes a leader that has a member on the store (step 4).
func (p *Peer) onStoreChanged(m StoreChanged) {
	if p.leads() && region.PeerOn(p.region, m.Store) != nil {
		p.sleep.idle = 0
		p.raft.Wake()
	}
}

// maybeSleep lets the group sleep when nothing was done for a while. It is called
// every tick.
func (p *Peer) maybeSleep(out *Output) {
	if p.config.HibernateTicks == 0 || !p.leads() || p.awaitsElection() {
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
	p.reportSize() // the next report may be minutes away
	p.raft.Quiesce(down...)
}

// busy reports whether there is something to do, or was since the last tick.
func (p *Peer) busy() bool {
	return p.lastIndex != p.sleep.last || p.appliedIndex != p.sleep.applied || p.appliedIndex != p.lastIndex ||
		len(p.proposals.waiting)+len(p.proposals.placed) > 0 || p.proposals.rollCall != nil || p.reads.Any() ||
		p.transferring() || p.checks() || p.lease.Held() || p.needsTicks() || p.estimate.asked != noScan || p.estimate.needs(p.config) != noScan ||
		p.quotaNeedsScan(false)
}

// trusts returns the Trust of each member's store, and the members on silent stores.
// known is false if another store has not answered yet.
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

// relies reports whether trusts are the ones recorded in step 1.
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

// renewLease gives a sleeping leader the lease that its followers' stores vouch for, and
// reports whether it is valid now.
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
	p.lease.Renew(time.Duration(from))
	return int64(now) < p.lease.Published()
}

// answerSleeping answers the reads that came while the group sleeps: with a renewed
// lease, or as any other read.
func (p *Peer) answerSleeping(now time.Duration, out *Output) {
	if len(p.reads.Sleeping) == 0 {
		return
	}
	replies := p.reads.Sleeping
	p.reads.Sleeping = nil
	if !p.renewLease(now, out.Stores) {
		p.reads.Waiting = append(p.reads.Waiting, replies...)
		return
	}
	p.publish() // before the readers check the lease
	for _, reply := range replies {
		reply.AnswerRead(p.view, ErrLeaseRenewed)
	}
}

// noteTrust records the Trust in which a heartbeat put this follower to sleep (step 2).
func (p *Peer) noteTrust(m *eraftpb.Message, stores *Stores) {
	if m.MsgType == eraftpb.MessageType_MsgHeartbeat && m.Index != 0 {
		p.sleep.trusted = stores.Of(p.leaderStore()).Trusted
	}
}

// watchLeader wakes a follower whose leader's store is not trusted as it was. Neither it nor
// noteTrust may ask Quiesced, which is false while a sleeping follower waits for a read index.
func (p *Peer) watchLeader(stores *Stores) {
	if p.raft.Role() == raft.Leader {
		return
	}
	if now := stores.Of(p.leaderStore()).Trusted; now == 0 || now != p.sleep.trusted {
		p.raft.Wake()
	}
}

func (p *Peer) leaderStore() uint64 { return region.PeerByID(p.region, p.raft.Leader()).GetStoreId() }
