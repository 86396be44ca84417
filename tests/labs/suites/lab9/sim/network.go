package sim

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab2/group"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// maxDelay is how many ticks an unreliable network may take.
const maxDelay = 2 * ElectionTicks

// network delivers messages within their tick, and snapshots a tick later, unless it is unreliable.
type network struct {
	Drop          func(*machine.Message) bool // chooses messages that get lost; may be nil
	HoldSnapshots bool                        // they stay on their way until Release
	Snapshots     []*machine.Message          // all that were sent

	unreliable bool
	held       []func()
}

// Release delivers the snapshots that were held, and holds no more.
func (c *Cluster) Release() {
	for _, deliver := range c.held {
		c.after(0, deliver)
	}
	c.HoldSnapshots, c.held = false, nil
}

// Inject delivers a message of the script, and reports whether it has reached the recipient's Raft.
func (c *Cluster) Inject(m *machine.Message) (stepped bool) {
	c.Settle()
	m.Raft.From, m.Raft.To = m.From.Id, m.To.Id
	s := c.store(m.To)
	s.logf("gets %s, whose sender has ConfVer %d", group.Describe(m.Raft), m.Epoch.ConfVer)
	s.call(outside, func() { s.solution.Receive(m) })
	s.work(machine.RaftWorker)
	n := s.nodes[m.To.Id]
	return n != nil && n.stepped == m.Raft
}

// networkOf is a store's connection to the others.
type networkOf struct{ *Store }

func (s networkOf) Send(m *machine.Message) {
	if m.Raft.MsgType == eraftpb.MessageType_MsgSnapshot {
		s.Failf("a snapshot is large, and travels by Network.SendSnapshot", "peer %d passes one to Send", m.From.Id)
	}
	deliver := s.depart(m)
	s.c.after(s.c.delay(), func() { deliver() })
	if s.c.unreliable && s.c.chance(30) {
		s.c.after(s.c.t.Rand().IntN(maxDelay), func() { deliver() })
	}
}

func (s networkOf) SendSnapshot(m *machine.Message, done func(arrived bool)) {
	n, deliver := s.nodes[m.From.Id], s.depart(m)
	s.c.Snapshots = append(s.c.Snapshots, m)
	finish := func() {
		arrived := deliver()
		if s.nodes[n.id] == n { // the sender has not crashed
			s.logf("learns whether its snapshot has reached peer %d: %v", m.To.Id, arrived)
			n.unreported = append(n.unreported, report{m.To.Id, arrived})
			s.call(outside, func() { done(arrived) })
		}
	}
	if s.c.HoldSnapshots {
		s.c.held = append(s.c.held, finish)
	} else {
		s.c.after(1+s.c.delay(), finish)
	}
}

// depart checks a message that leaves, and returns the function that tries to deliver it.
func (s networkOf) depart(m *machine.Message) (deliver func() (arrived bool)) {
	c, n, to := s.c, s.nodes[m.From.Id], s.c.store(m.To)
	if part := n.unwritten(); part != "" && slices.Contains(n.ready.MessagesAfterSync, m.Raft) {
		s.Failf("MessagesAfterSync are promises, and leave only after the log has their Ready", "%s leaves before %s is written", group.Describe(m.Raft), part)
	}
	if r := s.Replica(m.Region); m.Epoch != region.EpochOf(r.Region) {
		s.Failf("a peer's descriptor follows the applier's results", "peer %d still has the epoch %+v, and the engine has %s", n.id, m.Epoch, describeRegion(r.Region))
	}
	n.sent[m.Raft] = true
	lost := s.isolated || to.isolated || c.Drop != nil && c.Drop(m) || c.unreliable && c.chance(20)
	var arrow timeline.Arrow
	if kind := m.Raft.MsgType; kind != eraftpb.MessageType_MsgHeartbeat && kind != eraftpb.MessageType_MsgHeartbeatResponse || to.node(m.Region) == nil && to.Up() && !lost {
		text := fmt.Sprintf("%s in region %d", group.Describe(m.Raft), m.Region)
		arrow = c.t.Timeline().Send(s.name, to.name, text)
		if lost {
			text += ", which gets lost"
		}
		c.t.Logf("%4d %v sends %s", c.now, s, text)
	}
	return func() bool {
		if lost || !to.Up() {
			return false
		}
		c.t.Timeline().Arrive(arrow)
		to.call(outside, func() { to.solution.Receive(m) })
		return true
	}
}

func (c *Cluster) delay() int {
	switch {
	case !c.unreliable:
		return 0
	case c.chance(40):
		return c.t.Rand().IntN(maxDelay)
	}
	return c.t.Rand().IntN(2)
}
