package group

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// Member is a node and its surroundings. It prints as its id.
type Member struct {
	ID uint64

	g       *Group
	joins   bool // it started with an empty configuration
	retired bool
	run     int // counts the starts
	disk    image
	applied uint64

	process
}

// process is the part of a member that a crash loses.
type process struct {
	node   peer.Raft
	status raft.Status       // after the last call
	conf   eraftpb.ConfState // in force

	// As of the last Ready.
	number    uint64
	written   image
	role      raft.RoleState
	commit    uint64
	delivered uint64

	writes              []write
	tasks               []task
	diskHeld, applyHeld bool
	built               uint64 // the index of the snapshot that storage gives
	builtAt             int
	sent                []*eraftpb.Message // to puppets

	proposed []*eraftpb.Entry // since the last Ready
	accepted place            // the highest index that it has accepted, and the term of that response
	voters   map[uint64][]uint64
	deserves map[ballot]bool // the candidate's log was up to date when it asked
}

func (m *Member) String() string { return fmt.Sprint(m.ID) }

// Up reports whether the member exists and runs.
func (m *Member) Up() bool { return m != nil && m.node != nil }

// Leads reports whether the member is up and believes that it leads.
func (m *Member) Leads() bool { return m.Up() && m.status.Role == raft.Leader }

// Status returns the node's status after the last call.
func (m *Member) Status() raft.Status { return m.status }

// Progress returns what this leader reports about another member.
func (m *Member) Progress(of *Member) raft.MemberStatus {
	i := slices.IndexFunc(m.status.Progress, func(p raft.MemberStatus) bool { return p.ID == of.ID })
	if i < 0 {
		m.g.Failf("member %d should lead, with member %d in Status.Progress", m.ID, of.ID)
	}
	return m.status.Progress[i]
}

// Applied returns the last index that the member's state machine has applied.
func (m *Member) Applied() uint64 { return m.applied }

// Conf returns the configuration that is in force on the member.
func (m *Member) Conf() eraftpb.ConfState { return m.conf }

// Terms returns the terms of the log that the node's Readys have written, from index 1 on.
func (m *Member) Terms() []uint64 { return termsOf(m.written.log) }

// Base returns the last index that the member's disk has compacted or replaced with a snapshot.
func (m *Member) Base() uint64 { return m.disk.base }

// Tick passes ticks on this member only.
func (m *Member) Tick(ticks int) {
	for range ticks {
		m.g.tick(m)
	}
}

// Propose proposes new data on a member that should lead, and returns the index.
func (m *Member) Propose() uint64 {
	index, err := m.TryPropose()
	if err != nil {
		m.g.Failf("member %d should lead and accept a proposal, but Propose returned %q", m.ID, err)
	}
	return index
}

// TryPropose proposes new data, and now and then none.
func (m *Member) TryPropose() (uint64, error) {
	e := &eraftpb.Entry{}
	if m.g.proposals++; m.g.proposals%5 != 0 {
		e.Data, e.Context = fmt.Appendf(nil, "proposal %d", m.g.proposals), []byte{byte(m.g.proposals)}
	}
	return m.propose("a proposal", e, func() (uint64, uint64, error) { return m.node.Propose(e.Data, e.Context) })
}

// ProposeConfChange proposes a membership change, and returns the index or the node's error.
// Every member applies the change by itself once it is committed.
func (m *Member) ProposeConfChange(cc *eraftpb.ConfChangeV2) (uint64, error) {
	e := &eraftpb.Entry{EntryType: eraftpb.EntryType_EntryConfChangeV2}
	e.Data, _ = cc.Marshal() // cannot fail
	return m.propose("the change "+describeChange(cc), e, func() (uint64, uint64, error) { return m.node.ProposeConfChange(cc) })
}

func (m *Member) propose(what string, e *eraftpb.Entry, propose func() (index, term uint64, err error)) (_ uint64, err error) {
	before := m.status
	m.call(func() {
		if e.Index, e.Term, err = propose(); err != nil {
			m.g.Logf("%d refuses %s: %v", m.ID, what, err)
			return
		}
		m.g.Logf("%d takes %s at index %d", m.ID, what, e.Index)
		if before.Role == raft.Leader {
			m.proposed = append(m.proposed, e)
		}
	})
	if before.Role != raft.Leader && !errors.Is(err, raft.ErrNotLeader) {
		m.g.Failf("member %d is a %v and answered %s with the error %v: want raft.ErrNotLeader", m.ID, before.Role, what, err)
	}
	m.g.run()
	return e.Index, err
}

// Compact drops the applied entries from the member's disk.
func (m *Member) Compact() {
	if !m.Up() || m.applied <= m.disk.base {
		return
	}
	m.g.Logf("%d compacts its log up to index %d", m.ID, m.applied)
	m.disk.base = m.applied
	m.takeReadys()
	m.g.run()
}

// Crash stops the member. It loses the writes that are not durable.
func (m *Member) Crash() {
	if m.Up() {
		what := fmt.Sprintf("crashes, and loses %d writes that were not durable", len(m.writes))
		m.process = process{}
		m.g.t.Timeline().Crash(lane(m.ID))
		m.g.t.Timeline().Note(lane(m.ID), what)
		m.g.tell(fmt.Sprintf("--- %d %s", m.ID, what))
	}
}

// Retire stops the member permanently, as a store does with a replica that was removed.
func (m *Member) Retire() {
	m.Crash()
	m.retired = true
}

// Restart crashes the member if it is up, and starts it from its disk. Half of the time its state
// machine has lost some of the entries that it had applied.
func (m *Member) Restart() {
	if m.Crash(); m.retired {
		return
	}
	if m.applied = max(m.applied, m.disk.base); m.g.chance(0.5) {
		m.applied -= m.g.t.Rand().Uint64N(m.applied - m.disk.base + 1)
	}
	m.start()
}

func (m *Member) start() {
	g := m.g
	m.run++
	g.t.Timeline().Start(lane(m.ID))
	m.process = process{delivered: m.applied, voters: map[uint64][]uint64{}, deserves: map[ballot]bool{}}
	if !m.joins || m.applied > 0 {
		m.conf = g.confs[m.applied]
	}
	g.Logf("%d starts in term %d with vote %d, log %s, applied %d", m.ID, m.disk.hard.Term, m.disk.hard.Vote, m.disk.describe(), m.applied)
	cfg := g.config
	cfg.ID, cfg.Applied, cfg.Restarted = m.ID, m.applied, m.run > 1
	cfg.Rand = rand.New(rand.NewPCG(g.t.Rand().Uint64(), m.ID))
	node, err := g.newRaft(cfg, (*storage)(m))
	if err != nil {
		g.Failf("New returned %q for member %d", err, m.ID)
	}
	m.node, m.written, m.status = node, m.disk, node.Status()
	m.role = raft.RoleState{Role: m.status.Role, Term: m.status.Term, Leader: m.status.Leader}
	m.drawState()
	m.checkStart()
	m.takeReadys()
	g.run()
}

// receive passes a message to the node.
func (m *Member) receive(msg *eraftpb.Message) {
	if m.g.Faults.Disk > 0 && (msg.MsgType == eraftpb.MessageType_MsgRequestVote || m.Leads() && msg.Term > m.status.Term) {
		m.takeReadys() // the rules need the log as it is before this message
	}
	m.g.tell(Describe(msg))
	m.g.drawArrival(msg)
	m.noteReceived(msg)
	own := *msg
	own.Entries = slices.Clone(msg.Entries)
	m.call(func() {
		if err := m.node.Step(&own); err != nil {
			m.g.Logf("%d: Step returns %q", m.ID, err)
		}
		if msg.MsgType == eraftpb.MessageType_MsgSnapshot && m.node.Status().Committed < m.status.Committed {
			m.g.Failf("member %d had committed index %d, and has gone back to a snapshot at index %d: a late snapshot changes nothing",
				m.ID, m.status.Committed, msg.Snapshot.Metadata.Index)
		}
	})
}

// ReportSnapshot tells the node the outcome of its snapshot for another member.
func (m *Member) ReportSnapshot(to *Member, ok bool) {
	m.reportSnapshot(to.ID, ok)
	m.g.run()
}

func (m *Member) reportSnapshot(to uint64, ok bool) {
	m.g.Logf("%d: ReportSnapshot(%d, %v)", m.ID, to, ok)
	m.call(func() { m.node.ReportSnapshot(to, ok) })
}
