package raftstore

import (
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/admission"
	"github.com/flotillakv/flotilla/raftstore/internal/diskguard"
	"github.com/flotillakv/flotilla/raftstore/internal/mailbox"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// HandleRaftMessage accepts a message from another store. An error explains why the store
// dropped it. The sender need not learn of that, because Raft sends again.
func (s *Store) HandleRaftMessage(m *raft_serverpb.RaftMessage) error {
	if s.state.Load() == stopped {
		return s.stopping()
	}
	return s.receive(s.router.find(m.GetRegionId()), m)
}

// HandleCompact is HandleRaftMessage for the transport's compact messages. Unless anything is
// unusual, the message reaches the peer as it is.
func (s *Store) HandleCompact(m *raftframe.Message) error {
	to := s.router.find(m.Region)
	if to == nil || !admission.Delivers(to.published.View(), m) || s.state.Load() == stopped || s.disk.Level() >= diskguard.Critical {
		return s.HandleRaftMessage(m.Expand())
	}
	return s.enqueue(to, peer.Compact{Message: m}, m.Commit)
}

// receive carries out the verdict on a message. to is nil if the region has no peer here.
func (s *Store) receive(to *member, m *raft_serverpb.RaftMessage) error {
	var view *peer.View
	if to != nil {
		view = to.published.View()
	}
	v := admission.Decide(s.options.StoreID, view, m)
	if v.Notice != nil {
		to.deliver(v.Notice, true)
	}
	switch v.Action {
	case admission.Deliver:
		return s.deliver(to, m)
	case admission.DeliverToNewcomer:
		s.early.keep(m)
		return s.deliver(to, m)
	case admission.Ping:
		if !s.liveness.Receive(m) {
			return &admission.BadMessage{What: "it is not a heartbeat between stores"}
		}
	case admission.NoPeer:
		return s.receiveWithoutPeer(m)
	case admission.AskTombstone:
		s.answerFromTombstone(m)
	case admission.Merged:
		s.onTakenOver(to, m)
	case admission.HashReport:
		s.consistency.onHashReport(to, m)
	case admission.None:
	}
	return s.metrics.drop(v.Reason, v.Err)
}

// deliver puts a Raft message into a peer's mailbox, if disk and memory have room for it.
func (s *Store) deliver(to *member, m *raft_serverpb.RaftMessage) error {
	if s.disk.Drops(m.Message, &to.declined) {
		return s.metrics.drop("disk_full", &region.DiskFull{Store: s.options.StoreID})
	}
	return s.enqueue(to, peer.RaftMessage{Message: m}, peer.LeaderCommitted(m))
}

// enqueue is the rest of deliver. committed is the leader's commit index in the message, or 0.
func (s *Store) enqueue(to *member, msg peer.Msg, committed uint64) error {
	if committed > 0 {
		to.leaderCommitted.Store(committed)
	}
	bytes := entryBytes(msg)
	if bytes > 0 && !s.pending.addMessage(bytes, s.config.StorePendingMessageBytes-s.logWriter.Waiting()-s.waitsForApply()) {
		return s.metrics.drop("memory", &region.Busy{Region: to.region, Reason: "too many bytes of raft messages wait"})
	}
	switch to.deliver(msg, true) {
	case mailbox.Dropped:
		s.pending.messages.Add(-bytes)
		return s.metrics.drop("full", &region.Busy{Region: to.region, Reason: "too many raft messages wait"})
	case mailbox.Refused:
		s.pending.messages.Add(-bytes)
		return s.stopping()
	case mailbox.Delivered, mailbox.Due:
	}
	return nil
}

// receiveWithoutPeer creates the peer for a leader's first heartbeat, keeps a vote request until
// the peer exists, and drops any other message.
func (s *Store) receiveWithoutPeer(m *raft_serverpb.RaftMessage) error {
	kept := s.early.keep(m)
	if peer.CreatesPeer(m) {
		if err := s.createNewcomer(m); err != nil && !kept {
			return s.metrics.drop("region_not_found", err)
		}
	}
	to := s.router.find(m.RegionId) // a split may have created the peer meanwhile
	switch {
	case to == nil:
		if kept { // the candidate may have missed a merge
			s.answerFromTombstone(m)
		}
		return s.metrics.drop("region_not_found", &region.NotFound{Region: m.RegionId})
	case kept:
		s.deliverEarly(m.RegionId)
		return nil
	}
	return s.receive(to, m)
}

// deliverEarly delivers the vote requests that were kept for a region.
func (s *Store) deliverEarly(id uint64) {
	for _, m := range s.early.take(id) {
		_ = s.HandleRaftMessage(m) // a rejected request is dropped like any other message
	}
}
