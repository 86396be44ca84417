package host

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// leader is a Raft that only shows one member.
type leader struct {
	peer.Raft
	peer.Transferrer
	member raft.MemberStatus
}

func (l leader) Status() raft.Status { return raft.Status{Progress: []raft.MemberStatus{l.member}} }

func TestHopelessTransfersAreRejected(t *testing.T) {
	check := func(n peer.Raft) error { return (&host{nodes: map[uint64]peer.Raft{1: n}}).checkTransfer(1, 2) }
	healthy := leader{member: raft.MemberStatus{ID: 2, Match: 9}}
	assert.NoError(t, check(healthy))
	assert.ErrorContains(t, check(struct{ peer.Raft }{healthy}), "lab 2e")
	for _, m := range []raft.MemberStatus{{ID: 2}, {ID: 2, Match: 9, Silent: electionTicks}, {ID: 2, Match: 9, PendingSnapshot: 20}} {
		assert.ErrorContains(t, check(leader{member: m}), "is silent or needs a snapshot")
	}
}
