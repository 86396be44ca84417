package raftstore

import (
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// afterSync is the work of a round that must wait until the round's log group is durable.
type afterSync struct {
	messages  []*raft_serverpb.RaftMessage // votes and acknowledgements
	persisted []peer.Mark
	children  []peerSpec
	deleted   []uint64 // regions whose logs the group destroys
}

func (a *afterSync) empty() bool {
	return len(a.messages)+len(a.persisted)+len(a.children)+len(a.deleted) == 0
}

// onDurable completes a round. It runs on the log writer's goroutine.
func (s *Store) onDurable(a *afterSync) {
	s.sendAll(a.messages)
	for _, b := range a.children {
		s.createChild(b)
	}
	for _, mark := range a.persisted {
		s.router.send(mark.Region, peer.Persisted{Number: mark.Number})
	}
	s.retiredLogs.Done(a.deleted)
}
