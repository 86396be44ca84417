package lab2

import (
	"errors"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab2/group"
)

// transferGroup is a group whose nodes have TransferLeader.
type transferGroup struct {
	*group.Group
	leader, target, other *group.Member // voters
	learner               *group.Member
}

// newTransferGroup starts three or five voters and a learner, with a leader and equal logs.
func newTransferGroup(t *judge.T, newRaft peer.NewRaft) transferGroup {
	g := newGroup(t, newRaft, group.Options{Learners: 1})
	learner := g.Members[len(g.Members)-1]
	if !learner.CanTransfer() {
		t.End(judge.Unwritten, judge.GapPanic+"2e.1: add the method TransferLeader(to uint64) error to your Node; the text of lab 2e says how")
	}
	voters := without(g.Shuffled(), learner)
	g.Elect(voters[0])
	g.AwaitApplied(propose(voters[0], 1+t.Rand().IntN(4)), g.Members...)
	return transferGroup{Group: g, leader: voters[0], target: voters[1], other: voters[2], learner: learner}
}

// transfers is step 2e.1.
func transfers(t *judge.T, newRaft peer.NewRaft) {
	g := newTransferGroup(t, newRaft)
	_ = g.other.TransferLeader(g.target.ID) // the group checks the error of a follower
	g.wantBadTargetsRejected()
	g.start(g.leader, g.target)
	g.wantLeader(g.target, 0, "a target that has the whole log gets a MsgTimeoutNow at once, and campaigns at once")
	g.wantTransferee(g.leader, 0, "a transfer ends when the node stops leading")
	g.AwaitApplied(g.target.Propose(), g.Members...)

	g.Logf("--- leadership is to go back, and the first MsgTimeoutNow is lost")
	var lost eraftpb.Message
	g.loseTimeoutNow(func(m *eraftpb.Message) { lost = *m })
	g.start(g.target, g.leader)
	g.wantTransferee(g.target, g.leader.ID, "it names the target while a transfer lasts")
	g.Logf("--- a learner gets that message, as if it had lost its vote since")
	lost.To = g.learner.ID
	g.Inject(&lost)
	g.Heal()
	g.wantLeader(g.leader, group.HeartbeatTicks, "a leader repeats MsgTimeoutNow at least every HeartbeatTicks")
	g.AwaitApplied(g.leader.Propose(), g.Members...)
}

// waitsForTarget is step 2e.2.
func waitsForTarget(t *judge.T, newRaft peer.NewRaft) {
	g := newTransferGroup(t, newRaft)
	g.Cut(g.target)
	propose(g.leader, 1+t.Rand().IntN(4))
	g.Logf("--- no further entry reaches a follower, so the last one is not committed")
	g.Cut(g.leader)
	last := g.leader.Propose()
	g.Heal()
	limit := last - 1
	g.Intercept = func(m *eraftpb.Message) *eraftpb.Message {
		if m.MsgType == eraftpb.MessageType_MsgTimeoutNow && g.target.Status().LastIndex < last {
			g.Failf("leader %v, whose log ends at index %d, has sent MsgTimeoutNow to member %v, whose log ends at %d: the target must first accept the whole log",
				g.leader, last, g.target, g.target.Status().LastIndex)
		}
		if len(m.Entries) > 0 && m.Index >= limit {
			return nil
		}
		return group.Shortened(m, limit)
	}
	g.start(g.leader, g.target)
	for range 2 * group.HeartbeatTicks {
		g.wantProposalRejected()
		g.Tick(1)
	}
	g.Heal()
	g.wantLeader(g.target, 2*group.HeartbeatTicks+1, "replication goes on during a transfer, and a target that has caught up gets a MsgTimeoutNow")
	g.AwaitApplied(g.target.Propose(), g.Members...)
}

// givesUp is step 2e.3.
func givesUp(t *judge.T, newRaft peer.NewRaft) {
	g := newTransferGroup(t, newRaft)
	g.Logf("--- every MsgTimeoutNow is lost")
	g.loseTimeoutNow(func(*eraftpb.Message) {})
	g.start(g.leader, g.other)
	g.Tick(2 + t.Rand().IntN(group.ElectionTicks/2))
	g.start(g.leader, g.target)
	g.wantTransferee(g.leader, g.target.ID, "a request for another target replaces the transfer")
	g.wantBadTargetsRejected()
	for range group.ElectionTicks - 1 {
		g.start(g.leader, g.target)
		g.Tick(1)
		g.wantTransferee(g.leader, g.target.ID, "a transfer lasts for ElectionTicks, also if it has replaced another")
	}
	g.Tick(2) // a node may or may not count the tick in which the transfer began
	g.wantTransferee(g.leader, 0, "a leader gives up after ElectionTicks, and a repeated request does not extend that time")
	g.Heal()
	g.AwaitApplied(g.leader.Propose(), g.Members...)

	g.Logf("--- random faults, with transfers to any member")
	endure(g.Group, group.Schedule{Faults: badMachines(t), Crash: 0.02, Compact: 0.05, Each: func() {
		for _, m := range g.Members {
			if m.Leads() && t.Rand().IntN(10) == 0 {
				_ = m.TransferLeader(g.Shuffled()[0].ID) // some targets are bad
			}
		}
	}})
}

// start asks for a transfer that the leader must accept.
func (g transferGroup) start(leader, target *group.Member) {
	if err := leader.TransferLeader(target.ID); err != nil {
		g.Failf("member %v should lead and accept a transfer to voter %v, but TransferLeader returned %q", leader, target, err)
	}
}

// loseTimeoutNow makes the network pass each MsgTimeoutNow to lost, and not to its recipient.
func (g transferGroup) loseTimeoutNow(lost func(*eraftpb.Message)) {
	g.Intercept = func(m *eraftpb.Message) *eraftpb.Message {
		if m.MsgType == eraftpb.MessageType_MsgTimeoutNow {
			lost(m)
			return nil
		}
		return m
	}
}

// wantLeader checks that the target of a transfer leads within that many ticks.
func (g transferGroup) wantLeader(target *group.Member, ticks int, rule string) {
	for waited := 0; !target.Leads(); waited++ {
		if waited == ticks {
			g.Failf("member %v, the target of a transfer, does not lead after %d ticks without faults: %s", target, ticks, rule)
		}
		g.Tick(1)
	}
}

func (g transferGroup) wantTransferee(m *group.Member, want uint64, rule string) {
	if got := m.Transferee(); got != want {
		g.Failf("Ready.Role of member %v has Transferee %d, want %d: %s", m, got, want, rule)
	}
}

func (g transferGroup) wantBadTargetsRejected() {
	before := g.leader.Transferee()
	for _, to := range []uint64{g.leader.ID, g.learner.ID, g.learner.ID + 1, 0} {
		if err := g.leader.TransferLeader(to); !errors.As(err, new(*raft.BadTransfer)) {
			g.Failf("leader %v of the voters %v answered TransferLeader(%d) with the error %v: want a *raft.BadTransfer, because the target must be another voter",
				g.leader, g.leader.Conf().Voters, to, err)
		}
		g.wantTransferee(g.leader, before, "a rejected request changes nothing")
	}
}

func (g transferGroup) wantProposalRejected() {
	last := g.leader.Status().LastIndex
	if _, err := g.leader.TryPropose(); !errors.As(err, new(*raft.Transferring)) {
		g.Failf("leader %v answered a proposal during a transfer with the error %v: want a *raft.Transferring, or the target may never catch up", g.leader, err)
	}
	if g.leader.Status().LastIndex != last {
		g.Failf("leader %v has rejected a proposal, and yet appended an entry: its log does not grow during a transfer", g.leader)
	}
}
