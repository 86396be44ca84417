package stores

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim"
)

// In some runs replicas find out that their logs lack what they had acknowledged, and
// are quarantined. Of half of them the log has really lost its end, when the machine
// starts the next time. It is never more than one of a region: with two of three it
// would be lost, and rightly. Whatever else happens, they must be gone in the end, and
// with them nothing but themselves.

// drawSickness says how often a replica falls ill, and from which size of the log on
// engines are flushed for its sake.
func (o *options) drawSickness(r *rand.Rand) {
	if r.IntN(2) == 0 {
		o.config.LogFlushBytes = 1 << (10 + r.IntN(20))
	}
	o.operators[merge] = true // there are fewer, for none is wanted beside a quarantined replica
	if o.replicas > 2 && r.IntN(5) < 2 {
		o.sickGap = time.Duration(100+r.IntN(1000)) * time.Millisecond
	}
}

// fallIll has a replica fall ill now and then.
func (c *cluster) fallIll(r *rand.Rand) {
	if c.options.sickGap == 0 {
		return
	}
	c.World.After(time.Duration(r.Int64N(int64(2*c.options.sickGap))), func() {
		if c.resting {
			return
		}
		if regions := c.scheduler.sorted(); len(regions) > 0 {
			k := regions[r.IntN(len(regions))]
			p := k.region.Peers[r.IntN(len(k.region.Peers))]
			if r.IntN(2) == 0 {
				c.forgets[p.StoreId] = k.region.Id
			} else if c.mayFallIll(k, p) {
				c.findOut(k, p)
			}
		}
		c.fallIll(r)
	})
}

// mayFallIll reports whether a region can do without a replica: it has three voters, all
// others are well and know that permanently, and nobody has wanted another configuration
// instead of this one: that may be in some log, and be committed yet.
func (c *cluster) mayFallIll(k *knownRegion, who *metapb.Peer) bool {
	if k == nil || who == nil || len(k.region.Peers) < 3 || k.leader.GetId() == who.Id ||
		c.scheduler.changing[k.region.Id] == k.region.RegionEpoch.ConfVer || c.judge.epochs[k.region.Id] != region.EpochOf(k.region) {
		return false
	}
	if c.scheduler.merging[k.region.Id] == region.EpochOf(k.region) {
		return false // the command may be on its way, and then meets the known limit below
	}
	for _, other := range c.scheduler.known { // the order does not matter
		if c.sickIn(other.region) && (adjacent(other.region, k.region) || adjacent(k.region, other.region)) {
			return false // they may be merging: then two of three would be lost
		}
	}
	for _, p := range k.region.Peers {
		if p.Role != metapb.PeerRole_Voter || c.sick[p.Id] {
			return false
		}
		if other := c.running[p.StoreId]; other != nil {
			s, _ := other.regionStatus(k.region.Id)
			if s.MergesInto != 0 { // a known limit: the merge waits if the target's leader is on the same machine
				return false
			}
			if s.Epoch != region.EpochOf(k.region) || s.Leads && s.Last != s.Applied || p.Id != who.Id && !other.knowsMembers(k.region.Id) {
				return false
			}
		} else if p.Id != who.Id {
			return false
		}
	}
	return true
}

// knowsMembers reports whether a replica knows its configuration after a power cut, too: what
// it has applied and not heard of since, it may then take for an entry like any other.
func (p *process) knowsMembers(id uint64) bool {
	log, ok := p.log.Region(id)
	if !ok {
		return false
	}
	next, end := max(log.HardState().Commit+1, log.FirstIndex()), log.LastIndex()+1
	if next >= end {
		return true
	}
	behind, err := log.Entries(next, end, math.MaxUint64)
	return err == nil && !slices.ContainsFunc(behind, func(e *eraftpb.Entry) bool { return e.EntryType != eraftpb.EntryType_EntryNormal })
}

// findOut tells a replica that its leader has seen it acknowledge more than it has.
func (c *cluster) findOut(k *knownRegion, who *metapb.Peer) {
	m := c.Machine(int(who.StoreId))
	m.Do(func() {
		p := c.running[m.ID]
		s, ok := p.regionStatus(k.region.Id)
		if !ok || s.Peer != who.Id || s.Leads || s.Asleep || !c.mayFallIll(k, who) { // the machine may have paused
			return
		}
		c.fellIll(who)
		_ = p.store.HandleRaftMessage(&raft_serverpb.RaftMessage{ // refused: it stays well, and is replaced all the same
			RegionId: k.region.Id, FromPeer: k.leader, ToPeer: who, RegionEpoch: k.region.RegionEpoch,
			Message: &eraftpb.Message{
				MsgType: eraftpb.MessageType_MsgHeartbeat, From: k.leader.Id, To: who.Id, Term: s.Term,
				Commit: s.Last + 1000, Context: raft.EncodeRound(1),
			},
		})
		p.wake()
	})
}

func (c *cluster) fellIll(who *metapb.Peer) {
	c.World.Sayf("machine %d: peer %d falls ill", who.StoreId, who.Id)
	c.sick[who.Id] = true
	c.tally.Counts[sim.Ill]++
}

// forget takes from a log the end that nobody there knows to be committed, as if that
// had been found out at once: until then the replica would do harm, and nobody could
// help it.
func (p *process) forget() error {
	c, m := p.cluster, uint64(p.machine.ID)
	id, ill := c.forgets[m]
	delete(c.forgets, m)
	log, ok := p.log.Region(id)
	k := c.scheduler.known[id]
	if !ill || !ok || k == nil || log.State(peer.IntentMark) != nil || !c.mayFallIll(k, region.PeerOn(k.region, m)) {
		return nil
	}
	view := p.engine.Snapshot()
	defer view.Close()
	value, found, err := view.Get(engine.Local, keys.ApplyStateKey(id))
	if err != nil || !found {
		return err
	}
	applied, err := apply.DecodeApplyState(value)
	if err != nil {
		return err
	}
	progress, err := apply.ReadProgress(view)
	if err != nil {
		return err
	}
	progress.Advance(id, applied)
	last := max(applied.AppliedIndex, log.HardState().Commit, log.FirstIndex())
	if last >= log.LastIndex() {
		return nil
	}
	end, err := log.Entries(last, last+1, 0)
	if err != nil {
		return err
	}
	c.fellIll(region.PeerOn(k.region, m))
	g := &logstore.Group{}
	g.Append(id, end)
	g.SetState(id, peer.QuarantineMark, []byte("its end is gone"))
	return p.log.Write(g)
}

// tooMuch reports whether a command would cost a region with a quarantined replica its
// majority, or might.
func (c *cluster) tooMuch(k *knownRegion, answer *pdpb.RegionHeartbeatResponse) bool {
	if into := c.scheduler.known[answer.GetMerge().GetTarget().GetId()]; into != nil && (c.sickIn(k.region) || c.sickIn(into.region)) {
		return true
	}
	if c.resting || answer.ChangePeer == nil && answer.ChangePeerV2 == nil {
		return false // mend minds it
	}
	for _, p := range k.region.Peers {
		if c.sick[p.Id] {
			change := answer.ChangePeer
			return change.GetChangeType() != eraftpb.ConfChangeType_RemoveNode || change.GetPeer().GetId() != p.Id
		}
	}
	return false
}

func (c *cluster) sickIn(r *metapb.Region) bool {
	return slices.ContainsFunc(r.Peers, func(p *metapb.Peer) bool { return c.sick[p.Id] })
}

// removable is a replica of a region that is quarantined and can be removed, nil if
// there is none.
func (s *scheduler) removable(k *knownRegion) *metapb.Peer {
	for _, p := range k.region.Peers {
		if s.cluster.sick[p.Id] && p.Id != k.leader.GetId() {
			return p
		}
	}
	return nil
}
