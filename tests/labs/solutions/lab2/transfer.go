package lab2

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// transfer is a leader's attempt to pass its leadership to another voter. The zero value is
// no transfer.
//
//lab:given
type transfer struct {
	to      uint64 // the target, which Ready.Role reports as Transferee
	elapsed int    // ticks since the transfer began
}

// TransferLeader implements peer.Transferrer. A starter lacks it, so that no store reaches a gap
// of this file.
//
//lab:with 2e.1
func (n *Node) TransferLeader(to uint64) error { return n.startTransfer(to) }

// startTransfer begins a transfer, and does not wait for its outcome. It returns
// raft.ErrNotLeader unless the node leads, and a *raft.BadTransfer if the target is the node
// itself or not in conf.Voters. An error changes nothing, nor does a request for the present
// target. A request for another target replaces the transfer with a new one.
//
// The target gets a MsgTimeoutNow only when it is known to have the whole log: at once, if it
// has it now. While the transfer lasts, proposals are rejected with a *raft.Transferring. It ends
// when the node stops leading, or gives up.
//
// Nothing reaches the gaps of this file until you add the method that a store looks for:
//
//	func (n *Node) TransferLeader(to uint64) error { return n.startTransfer(to) }
//
//lab:gap 2e.1
func (n *Node) startTransfer(to uint64) error {
	switch {
	case n.role != raft.Leader:
		return raft.ErrNotLeader
	case to == n.id || !slices.Contains(n.conf.Voters, to):
		return &raft.BadTransfer{Peer: n.id, To: to}
	case to == n.transfer.to:
		return nil
	}
	n.transfer = transfer{to: to}
	n.askToCampaign()
	return nil
}

// askToCampaign tells the target to campaign, if it has the whole log.
func (n *Node) askToCampaign() {
	if to := n.transfer.to; n.progress[to].match == n.log.lastIndex() {
		n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgTimeoutNow, To: to})
	}
}

// tickTransfer is a tick of a leader during a transfer; Tick has raised transfer.elapsed.
//
// Messages get lost, so a target that has the whole log is told to campaign at least every
// cfg.HeartbeatTicks. After cfg.ElectionTicks the leader gives up the transfer, and goes on leading.
//
//lab:gap 2e.1
func (n *Node) tickTransfer() {
	if n.transfer.elapsed >= n.cfg.ElectionTicks {
		n.transfer = transfer{}
		return
	}
	n.askToCampaign()
}

// onTimeoutNow handles a MsgTimeoutNow from the leader. It has the effect of an election timer
// that runs out now. The message may be late, and the node may have lost its vote since.
//
//lab:gap 2e.1
func (n *Node) onTimeoutNow() {
	if n.mayCampaign() {
		n.campaign()
	}
}
