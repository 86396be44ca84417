package raftstore

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// BadRaftMessage says that a message from another store cannot be meant.
type BadRaftMessage struct {
	Region uint64
	What   string
}

func (e *BadRaftMessage) Error() string {
	return fmt.Sprintf("region %d: raft message: %s", e.Region, e.What)
}

// HandleRaftMessage takes a message from another store. An error says why it was
// dropped; the sender need not know, Raft repeats what matters.
func (s *Store) HandleRaftMessage(m *raft_serverpb.RaftMessage) error {
	if s.state.Load() == stopped {
		return s.stopping()
	}
	if m != nil && m.Message == nil && (m.ExtraMsg != nil || m.IsTombstone) {
		return s.handleExtra(m)
	}
	err := s.checkEnvelope(m)
	if err == nil && m.Message.MsgType == eraftpb.MessageType_MsgSnapshot {
		err = &BadRaftMessage{m.RegionId, "a snapshot without its file"}
	}
	if err != nil {
		s.metrics.dropped.WithLabelValues("invalid").Inc()
		return err
	}
	if m.RegionId == 0 {
		if !s.liveness.Receive(m) {
			return &BadRaftMessage{What: "it is no sign of life"}
		}
		return nil
	}
	to := s.router.find(m.RegionId)
	if to == nil {
		if to, err = s.welcome(m); to == nil {
			return err
		}
	}
	if s.disk.drops(to, m.Message) {
		s.metrics.dropped.WithLabelValues("disk_full").Inc()
		return &region.DiskFull{Store: s.options.StoreID}
	}
	if err := s.admitRaftMessage(to, m); err != nil {
		return err
	}
	if committed := peer.LeaderCommitted(m); committed > 0 {
		to.leaderCommitted.Store(committed)
	}
	if !s.pending.addMessage(m.Message, s.config.StorePendingMessageBytes-s.logWriter.Waiting()-s.waitsForApply()) {
		s.metrics.dropped.WithLabelValues("memory").Inc()
		return &region.Busy{Region: m.RegionId, Reason: "too many bytes of raft messages wait"}
	}
	switch to.deliver(peer.RaftMessage{Message: m}, true) {
	case dropped:
		s.pending.removeMessage(m.Message)
		s.metrics.dropped.WithLabelValues("full").Inc()
		return &region.Busy{Region: m.RegionId, Reason: "too many raft messages wait"}
	case refused:
		s.pending.removeMessage(m.Message)
		return s.stopping()
	case delivered, deliveredFirst:
	}
	return nil
}

// welcome is what becomes of a message for a region that is not here: its peer is
// created, or a request for a vote is kept for when it is, or the message is lost.
func (s *Store) welcome(m *raft_serverpb.RaftMessage) (*member, error) {
	kept := s.early.keep(m)
	if peer.Founds(m.Message) {
		if err := s.createNewcomer(m); err != nil {
			s.metrics.dropped.WithLabelValues("region_not_found").Inc()
			return nil, err
		}
	}
	to := s.router.find(m.RegionId) // it may have been created meanwhile
	switch {
	case to == nil:
		if kept { // a vote: whoever asks for one may have been left behind
			s.answerLeftBehind(m)
		}
		s.metrics.dropped.WithLabelValues("region_not_found").Inc()
		return nil, &region.NotFound{Region: m.RegionId}
	case kept:
		s.deliverEarly(m.RegionId)
		return nil, nil
	}
	return to, nil
}

// meetStranger lets a leader say to a peer that it is no member any more.
func (s *Store) meetStranger(to *member, m *raft_serverpb.RaftMessage) {
	view := to.published.View()
	if view.Role == raft.Leader && epochOf(m.RegionEpoch).ConfVer <= region.EpochOf(view.Region).ConfVer {
		to.deliver(peer.Stranger{Peer: m.FromPeer, About: m.ExtraMsg.GetIndex()}, true)
	}
}

// admitRaftMessage says whether a message may be heard: it is for the peer that is
// here, and from a member, or from somebody whose configuration is newer than ours.
func (s *Store) admitRaftMessage(to *member, m *raft_serverpb.RaftMessage) error {
	view := to.published.View()
	asked := epochOf(m.RegionEpoch)
	if m.ToPeer.Id > view.Self.Id && asked.ConfVer > region.EpochOf(view.Region).ConfVer {
		// Whoever speaks to a later peer on this store has a configuration without this
		// one, and so has a quorum: a change comes after the one before it is known.
		to.deliver(peer.Tombstone{Epoch: asked, From: m.FromPeer}, true)
	}
	if view.Self.Id != m.ToPeer.Id {
		s.metrics.dropped.WithLabelValues("mismatch_peer").Inc()
		return &region.PeerMismatch{Region: m.RegionId, Asked: m.ToPeer.Id, Actual: view.Self.Id}
	}
	if !view.Initialised() {
		s.early.keep(m) // for the peer that a split may put in its place
		return nil
	}
	known := region.PeerByID(view.Region, m.FromPeer.Id).GetStoreId() == m.FromPeer.StoreId
	if !known && asked.ConfVer <= region.EpochOf(view.Region).ConfVer {
		s.meetStranger(to, m)
		s.metrics.dropped.WithLabelValues("stranger").Inc()
		return &BadRaftMessage{m.RegionId, fmt.Sprintf("peer %d on store %d is no member", m.FromPeer.Id, m.FromPeer.StoreId)}
	}
	return nil
}

// handleExtra takes a message that is not Raft's. What is not known here is let go.
func (s *Store) handleExtra(m *raft_serverpb.RaftMessage) error {
	to := s.router.find(m.RegionId)
	if to == nil {
		if m.ExtraMsg.GetType() == raft_serverpb.ExtraMessageType_MsgCheckStalePeer {
			s.answerLeftBehind(m)
		}
		return &region.NotFound{Region: m.RegionId}
	}
	view := to.published.View()
	if m.GetToPeer().GetId() != view.Self.Id || m.GetFromPeer().GetStoreId() == 0 {
		return s.refuseStranger(m)
	}
	switch {
	case m.IsTombstone && m.MergeTarget != nil:
		return s.onTakenOver(to, m)
	case m.IsTombstone:
		to.deliver(peer.Tombstone{Epoch: epochOf(m.RegionEpoch), From: m.FromPeer, Agreed: peer.AgreedIn(m)}, true)
		return nil
	case m.ExtraMsg.Type == raft_serverpb.ExtraMessageType_MsgCheckStalePeer:
		s.meetStranger(to, m)
		return nil
	}
	if from := region.PeerByID(view.Region, m.FromPeer.Id); from.GetStoreId() != m.FromPeer.StoreId {
		return s.refuseStranger(m)
	}
	switch m.ExtraMsg.Type {
	case raft_serverpb.ExtraMessageType_MsgWantRollbackMerge:
		to.deliver(peer.WantRollback{Commit: m.ExtraMsg.Index}, true)
	case peer.HashReportType:
		s.onHashReport(to, m)
	}
	return nil
}

func (s *Store) refuseStranger(m *raft_serverpb.RaftMessage) error {
	s.metrics.dropped.WithLabelValues("stranger").Inc()
	return &BadRaftMessage{m.RegionId, "a stranger's, or for another peer"}
}

// deliverEarly hands a region the votes that were kept for it.
func (s *Store) deliverEarly(id uint64) {
	for _, m := range s.early.take(id) {
		_ = s.HandleRaftMessage(m) // what does not fit is dropped, as it would have been
	}
}

func (s *Store) checkEnvelope(m *raft_serverpb.RaftMessage) error {
	bad := func(what string) error { return &BadRaftMessage{Region: m.GetRegionId(), What: what} }
	from, to, message := m.GetFromPeer(), m.GetToPeer(), m.GetMessage()
	switch {
	case from.GetStoreId() == 0 || to == nil:
		return bad("it names no sender or no receiver")
	case to.StoreId != s.options.StoreID:
		return &region.StoreNotMatch{Asked: to.StoreId, Actual: s.options.StoreID}
	case message == nil:
		return bad("it is empty")
	case message.From != from.Id || message.To != to.Id:
		return bad("envelope and message name different peers")
	}
	for _, e := range message.Entries {
		if e == nil {
			return bad("an entry is missing")
		}
	}
	return nil
}

// ReportUnreachable says that messages to a store were lost.
func (s *Store) ReportUnreachable(store uint64) {
	s.tellMembers(store, peer.Unreachable{Store: store}, func(m *member) bool { return !m.published.Asleep() })
}
