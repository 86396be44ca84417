package node

import (
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/raftstore"
)

// replica returns the Raft state of this store's replica of a region, or nil.
func (n *Node) replica(region uint64) *inspectpb.ReplicaResponse {
	s, found := n.store.RegionStatus(region)
	if !found {
		return nil
	}
	return replicaState(&s)
}

func replicaState(s *raftstore.RegionStatus) *inspectpb.ReplicaResponse {
	return &inspectpb.ReplicaResponse{
		PeerId: s.Peer, Role: roleOf(s), Term: s.Term, LastIndex: s.Last, Commit: s.Committed, Applied: s.Applied, Hibernating: s.Asleep,
		ConfVer: s.Epoch.ConfVer,
	}
}

// roleOf returns the role in Raft, unless the replica cannot vote.
func roleOf(s *raftstore.RegionStatus) string {
	if s.Quarantined != "" {
		return "quarantined"
	}
	for _, m := range s.Members {
		if m.Peer == s.Peer && m.Role == "learner" {
			return m.Role
		}
	}
	return s.Role
}
