package raftstore

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// A replica of a source may be left behind: the region has become part of another
// one, its group is gone, and what this store needs to follow does not come by a
// log any more.
//
//  1. It hears nobody and stands for election, or asks (askMembers). A store that has
//     taken part in the merge finds its tombstone, which says by whom the region was
//     taken over, and answers with that. It is final: the merge is applied there, so it
//     is committed.
//  2. What the target's replica on this store will do by itself is left to it: it is
//     behind too, or yet to be split off a region that is, and will claim the source. If
//     it does not come, or has jumped over the merge by a snapshot, the source is
//     destroyed like a replica that was removed.
//  3. If the target's replica needs a snapshot, that wants the source's keys. Then the
//     source is destroyed first, and the snapshot comes again.
//
// In the third case the target's replica might still get the merge by the log, from
// another leader that has more of it. It would wait for a source that is gone; so it
// goes out of service, and is replaced.

// answerFromTombstone tells a peer of a region that is not here any more by whom it was
// taken over, if it was, or that it had been removed before.
func (s *Store) answerFromTombstone(m *raft_serverpb.RaftMessage) {
	local, err := recovery.RegionState(s.options.Engine, m.RegionId)
	if err != nil {
		s.logger.Warn("a peer that was left behind cannot be answered", "region", m.RegionId, "err", err)
		return
	}
	if _, ended := apply.TakenOver(local); !ended {
		return
	}
	if by := s.router.find(local.MergeState.Target.GetId()); by != nil && by.published.View().Kept {
		return // the others may have lost that merge with all else
	}
	self := region.PeerOn(local.Region, s.options.StoreID)
	if self == nil {
		return
	}
	answer := &raft_serverpb.RaftMessage{
		RegionId: m.RegionId, FromPeer: self, ToPeer: m.FromPeer, RegionEpoch: local.Region.RegionEpoch, IsTombstone: true,
	}
	switch other := region.PeerByID(local.Region, m.FromPeer.GetId()); {
	case other == nil && epochOf(m.RegionEpoch).ConfVer < region.EpochOf(local.Region).ConfVer:
		// It was removed before the merge, and nobody was left to tell it. All of those
		// that merged knew the configuration without it.
	case other != nil && other.StoreId == m.FromPeer.GetStoreId():
		answer.MergeTarget = local.MergeState.Target
	default:
		return
	}
	s.sendAll([]*raft_serverpb.RaftMessage{answer})
}

// askMembers lets a peer that hears nobody ask the other members' stores whether the
// region is still there.
func (s *Store) askMembers(r *metapb.Region, self *metapb.Peer) {
	var questions []*raft_serverpb.RaftMessage
	for _, p := range r.Peers {
		if p.Id != self.Id {
			questions = append(questions, &raft_serverpb.RaftMessage{
				RegionId: r.Id, FromPeer: self, ToPeer: p, RegionEpoch: r.RegionEpoch,
				ExtraMsg: &raft_serverpb.ExtraMessage{Type: raft_serverpb.ExtraMessageType_MsgCheckStalePeer},
			})
		}
	}
	s.sendAll(questions)
}

// checkStale lets a region that is in the way of another one ask whether it is still there.
func (s *Store) checkStale(held *metapb.Region) {
	if m := s.router.find(held.Id); m != nil {
		s.askMembers(held, m.published.View().Self)
	}
}

// onTakenOver hears that a region which is still here was taken over elsewhere.
func (s *Store) onTakenOver(source *member, m *raft_serverpb.RaftMessage) {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	s.claims.end(m.RegionId, m.MergeTarget)
	if s.rests(m.MergeTarget.Id) {
		return // a split comes first that a crash has undone; then the target will claim it
	}
	if by := s.router.find(m.MergeTarget.Id); by != nil {
		now := by.published.View()
		if now.Initialised() && region.EpochOf(now.Region).Version < m.MergeTarget.RegionEpoch.Version {
			return
		}
	} else if s.expects(m.MergeTarget, m.RegionId) {
		return
	}
	s.destroySource(source)
}

// expects says whether a region that is not here may yet be split off another than the
// source: one that has some of its keys in an older version, and was not taken over itself,
// as far as is known. So two sources never wait for each other.
// REQUIRES: lifecycle.
func (s *Store) expects(target *metapb.Region, source uint64) bool {
	return slices.ContainsFunc(s.index.Overlapping(target), func(held *metapb.Region) bool {
		return held.Id != source && region.EpochOf(held).Version < target.RegionEpoch.Version && s.claims.endOf(held.Id) == nil
	})
}

// rests says whether there is a log of a region that is not here, and not gone either.
// REQUIRES: lifecycle.
func (s *Store) rests(id uint64) bool {
	_, logged := s.options.Log.Region(id)
	return logged && s.router.find(id) == nil && !s.retiredLogs.has(id)
}

// makeRoom destroys a region that is in the way of a snapshot of the one that has
// taken it over. As long as nothing is known of that, it asks.
func (s *Store) makeRoom(source *metapb.Region, by *metapb.Region) {
	ended := s.claims.endOf(source.Id)
	if ended == nil {
		s.checkStale(source)
	}
	if ended == nil || ended.Id != by.Id || region.EpochOf(by).Version < region.EpochOf(ended).Version {
		return
	}
	if m := s.router.find(source.Id); m != nil {
		s.destroySource(m)
	}
}

// destroySource has a region destroyed that was taken over elsewhere. One that is waited
// for goes to whoever waits.
func (s *Store) destroySource(source *member) {
	if s.claims.find(source.region) == nil {
		source.send(peer.Tombstone{TakenOver: true})
	}
}

// missSource takes a target out of service which waits for a source that was
// destroyed here; it says whether that is so.
func (s *Store) missSource(c *apply.Claim) (missed bool, err error) {
	local, err := recovery.RegionState(s.options.Engine, c.Source.Id)
	if err != nil || local.GetState() != raft_serverpb.PeerState_Tombstone {
		return false, err
	}
	s.sendToPeer(c.Target, &peer.SourceLost{
		Err: errors.Errorf("region %d, which it would take over, was destroyed on this store", c.Source.Id),
	})
	return true, nil
}

// findLeader asks for a peer that has heard nobody for long whether it is still
// needed. The scheduler is believed only as to whom to ask: what it was told, the
// region may yet lose in a crash.
func (s *Store) findLeader(t *peer.FindLeader) {
	s.askMembers(t.Region, t.Self)
	s.reporter.offer(worker.Find{Region: t.Region.Id, Found: func(r *metapb.Region, leader *metapb.Peer) {
		if r == nil || leader == nil || region.EpochOf(r).ConfVer < region.EpochOf(t.Region).ConfVer || region.PeerByID(r, t.Self.Id) != nil {
			return // it is needed, or nobody can tell
		}
		s.logger.Info("a replica that hears nobody is no member any more", "region", r.Id, "peer", t.Self.Id, "leader", leader.Id)
		s.sendAll([]*raft_serverpb.RaftMessage{{
			RegionId: r.Id, FromPeer: t.Self, ToPeer: leader, RegionEpoch: t.Region.RegionEpoch,
			ExtraMsg: &raft_serverpb.ExtraMessage{Type: raft_serverpb.ExtraMessageType_MsgCheckStalePeer},
		}})
	}})
}
