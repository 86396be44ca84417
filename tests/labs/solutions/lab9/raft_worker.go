package lab9

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// runRaftWorker handles one result of the applier, or else one region's mail and then its Readys.
// Results go first, so a peer that handles mail has the descriptor that is in the engine.
//
//lab:given
func (s *Store) runRaftWorker() (worked bool) {
	if len(s.results) > 0 {
		r := s.results[0]
		s.results = s.results[1:]
		s.deliverResult(r)
		return true
	}
	if len(s.router.waiting) == 0 {
		return false
	}
	regionID, mail := s.router.take()
	for _, m := range mail {
		s.deliver(s.peers[regionID], m)
	}
	if p := s.peers[regionID]; p != nil {
		for rd := p.raft.Ready(); hasWork(rd); rd = p.raft.Ready() {
			p.handleReady(rd)
		}
		if s.Config.HeartbeatTicks > 0 {
			p.heartbeat()
		}
	}
	return true
}

// hasWork reports whether a Ready asks for anything.
//
//lab:given
func hasWork(rd raft.Ready) bool {
	if rd.Err != nil {
		panic(fmt.Sprintf("Raft cannot read its log: %v", rd.Err))
	}
	return rd.MustSync || rd.HardState != nil || rd.Role != nil || len(rd.Messages)+len(rd.MessagesAfterSync)+len(rd.Committed) > 0
}

// deliverResult tells a peer what the applier has done, and starts the peer of a new region.
//
//lab:given
func (s *Store) deliverResult(r result) {
	p := s.peers[r.replica.RegionID]
	if p == nil || p.id != r.replica.PeerID {
		return
	}
	switch {
	case r.installed:
		p.onInstalled(r.replica)
	case r.change != nil:
		p.onChanged(r)
	default:
		p.onApplied(r)
	}
	if r.created != nil {
		s.startPeer(*r.created)
	}
	s.router.post(p.regionID) // Raft may have a new Ready
}

// deliver handles one piece of a region's mail. p is nil if the store has no peer of that region.
//
//lab:given
func (s *Store) deliver(p *Peer, mail any) {
	switch m := mail.(type) {
	case *machine.Message:
		s.deliverMessage(p, m)
	case request:
		switch {
		case p == nil || p.region == nil:
			m.callback(machine.Response{Err: &region.NotFound{Region: m.command.Region}})
		case m.command.Transfer != nil:
			m.callback(machine.Response{Err: p.transferLeader(m.command)})
		default:
			p.propose(m.command, m.callback)
		}
	case notice:
		if p != nil && p.id == m.peerID {
			m.handle(p)
		}
	case tick:
		if p != nil {
			p.tick()
		}
	}
}

// deliverMessage passes a message to the peer that it names. It drops a snapshot while the applier
// has yet to install the peer's previous one.
//
//lab:given
func (s *Store) deliverMessage(p *Peer, m *machine.Message) {
	if p == nil || p.id != m.To.Id {
		if p = s.createPeer(m); p == nil {
			return
		}
	}
	if m.Raft.MsgType == eraftpb.MessageType_MsgSnapshot && p.applied < p.log().Base.Index {
		return
	}
	p.senders[m.From.Id] = m.From
	p.step(m)
}

// tick passes one unit of time, and begins the periodic work that is due.
//
//lab:given
func (p *Peer) tick() {
	p.ticks++
	p.raft.Tick()
	if p.region == nil {
		return
	}
	s, regionID, peerID := p.store, p.regionID, p.id
	due := func(interval int) bool { return interval > 0 && p.ticks%interval == 0 }
	if s.Config.LogLimit > 0 {
		p.checkLog()
	}
	if due(s.Config.SplitTicks) && s.Config.SplitBytes > 0 && p.leads() {
		s.schedule(machine.SplitWorker, func() { s.checkSplit(regionID) })
	}
	if due(s.Config.LookupTicks) {
		s.Scheduler.Lookup(regionID, func(r *metapb.Region) {
			s.notify(regionID, peerID, func(p *Peer) { p.onLookup(r) })
		})
	}
}
