package group

import (
	"errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// CanTransfer reports whether the node has the optional method TransferLeader.
func (m *Member) CanTransfer() bool {
	_, ok := m.node.(peer.Transferrer)
	return ok
}

// TransferLeader asks a member that CanTransfer to pass its leadership on, and returns the node's error.
func (m *Member) TransferLeader(to uint64) (err error) {
	role := m.status.Role
	m.call(func() {
		err = m.node.(peer.Transferrer).TransferLeader(to)
		m.g.Logf("%d: TransferLeader(%d) returns %v", m.ID, to, err)
	})
	if role != raft.Leader && !errors.Is(err, raft.ErrNotLeader) {
		m.g.Failf("member %d is a %v and answered TransferLeader with the error %v: want raft.ErrNotLeader", m.ID, role, err)
	}
	m.g.run()
	return err
}

// Transferee returns the target of a transfer, as the last Ready.Role has reported it, or 0.
func (m *Member) Transferee() uint64 { return m.role.Transferee }
