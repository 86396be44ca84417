package raftstore

import (
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// How a replica leaves the store, from the moment its peer has asked for it
// (peer/destroy.go says how it comes to that):
//
//  1. The apply worker writes a tombstone and removes the rows, some at a time
//     (apply/destroy.go).
//  2. The range is free and the peer is gone from the tables.
//  3. When the engine would bring the tombstone back after a crash, the log is
//     destroyed. Not before: the tombstone may be lost in a crash, and the replica
//     then comes back as it was, which takes its log. Until the log is gone no other
//     peer of the region comes to this store.

// findLeader asks for a peer that has heard nobody for long whether it is still
// needed. The scheduler is believed only as to whom to ask: what it was told, the
// region may yet lose in a crash.
func (s *Store) findLeader(t *peer.FindLeader) {
	s.askMembers(t.Region, t.Self)
	s.report(worker.Report{Find: &worker.Find{Region: t.Region.Id, Found: func(r *metapb.Region, leader *metapb.Peer) {
		if r == nil || leader == nil || region.EpochOf(r).ConfVer < region.EpochOf(t.Region).ConfVer || region.PeerByID(r, t.Self.Id) != nil {
			return // it is needed, or nobody can tell
		}
		s.logger.Info("a replica that hears nobody is no member any more", "region", r.Id, "peer", t.Self.Id, "leader", leader.Id)
		s.sendAll([]*raft_serverpb.RaftMessage{{
			RegionId: r.Id, FromPeer: t.Self, ToPeer: leader, RegionEpoch: t.Region.RegionEpoch,
			ExtraMsg: &raft_serverpb.ExtraMessage{Type: raft_serverpb.ExtraMessageType_MsgCheckStalePeer},
		}})
	}}})
}

// destroy does one step of it.
func (w *applyWorker) destroy(t *apply.Destroy) error {
	a := w.appliers[t.Region]
	if t.Torn != nil {
		done, err := w.round.Become(a, t.Torn)
		if err != nil {
			return err
		}
		if !done {
			w.hand(t) // behind what waits for other regions
			return nil
		}
		t.Torn = nil
	}
	if !t.Buried {
		if err := w.round.Bury(a, t.Self); err != nil {
			return err
		}
		t.Buried = true
	}
	done, sequence, err := w.round.Clear(a.Region())
	if err != nil {
		return err
	}
	if !done {
		w.hand(t) // behind what waits for other regions
		return nil
	}
	delete(w.appliers, t.Region)
	w.store.onDestroyed(t.Region, t.Self, sequence)
	return nil
}

// onDestroyed takes a region out of the tables. Its log goes when the engine has
// sequence durable.
func (s *Store) onDestroyed(id uint64, self *metapb.Peer, sequence uint64) {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if held := s.index.ByID(id); held != nil {
		if err := s.index.Replace(held); err != nil {
			panic(errors.WithMessagef(err, "region %d: the index contradicts itself", id))
		}
	}
	if m := s.router.find(id); m != nil {
		if !m.published.View().Initialised() {
			s.newcomers--
		}
		s.discharge(m)
	}
	s.claims.remove(id)
	for _, source := range s.claims.drop(id) {
		s.tellPeer(source, peer.Tombstone{TakenOver: true})
	}
	s.dropSnapshots(id)
	s.burials.add(id, sequence)
	s.ReportStore() // it may have been out of service, and kept its successor away
	s.logger.Info("replica destroyed", "region", id, "peer", self.GetId())
}

// wantsFlush says that what is gone waits for the engine to know it for good.
func (s *Store) wantsFlush() bool {
	return s.flushWanted.Swap(false) || s.burials.pending()
}
