package group

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
)

// The times of every group, in ticks.
const (
	HeartbeatTicks   = 2
	ElectionTicks    = 10
	ElectionTicksMax = 20
	Patience         = 50 * ElectionTicks // for anything that must happen in the end
)

// Options describe a group at its start.
type Options struct {
	Voters   int // members 1 to Voters
	Learners int // the members after them

	// Solo runs member 1 only. The others are puppets.
	Solo bool

	// Empty starts member 1 of a Solo group like a member from Add.
	Empty bool

	// ElectionsOnly makes the network drop appends, and the responses to appends and
	// heartbeats unless they bring a later term.
	ElectionsOnly bool

	// Logs are on the disks at the start, member 1's first, as the terms of their entries. The
	// highest of these terms is every member's.
	Logs [][]uint64

	// Base starts the group like a region instead: that many entries are applied and compacted.
	// A member from Add then needs a snapshot.
	Base uint64
}

// Group is the members and their network.
type Group struct {
	Members []*Member // in the order of their ids
	Faults  Faults

	// Intercept, if set, sees each message that is about to arrive. It returns the message, a
	// changed copy, or nil to lose it.
	Intercept func(*eraftpb.Message) *eraftpb.Message

	// ManualReports leaves the calls of ReportSnapshot to the step.
	ManualReports bool

	t       *judge.T
	newRaft peer.NewRaft
	options Options
	config  raft.Config

	now       int
	due       []func()
	later     map[int][]func()
	side      map[uint64]int // members reach those of their own side
	proposals int
	arrows    map[*eraftpb.Message]timeline.Arrow // empty without a timeline

	history
}

// New starts a group. The seed decides the settings that a node is free to ignore.
func New(t *judge.T, newRaft peer.NewRaft, o Options) *Group {
	g := &Group{t: t, newRaft: newRaft, options: o, later: map[int][]func(){}, side: map[uint64]int{}}
	g.arrows = map[*eraftpb.Message]timeline.Arrow{}
	t.Timeline().Clear()
	g.drawClock()
	g.config = raft.Config{
		HeartbeatTicks: HeartbeatTicks, ElectionTicks: ElectionTicks, ElectionTicksMax: ElectionTicksMax,
		PreVote: g.chance(0.5), CheckQuorum: !o.ElectionsOnly,
		MaxMessageBytes: uint64(t.Rand().IntN(2) * 64), MaxInflightMessages: 4 << t.Rand().IntN(6),
	}
	var conf eraftpb.ConfState
	for id := uint64(1); id <= uint64(o.Voters+o.Learners); id++ {
		if id <= uint64(o.Voters) {
			conf.Voters = append(conf.Voters, id)
		} else {
			conf.Learners = append(conf.Learners, id)
		}
	}
	g.history = newHistory(conf)
	start := image{base: o.Base, log: logOf(slices.Repeat([]uint64{1}, int(o.Base)))}
	start.hard = eraftpb.HardState{Term: slices.Max(append(slices.Concat(o.Logs...), min(o.Base, 1))), Commit: o.Base}
	g.commit(start.log, 1)
	g.Logf("--- a new group: %s", describeConf(conf))
	for i, id := range membersOf(conf) {
		if i < len(o.Logs) {
			start.log = logOf(o.Logs[i])
		} else if o.Base == 0 {
			start.log = nil
		}
		if id == 1 && o.Empty {
			g.Add()
		} else if id == 1 || !o.Solo {
			g.add(&Member{ID: id, disk: start, applied: o.Base})
		}
	}
	return g
}

// Add starts a member with the next id, an empty disk and an empty configuration.
func (g *Group) Add() *Member {
	return g.add(&Member{ID: uint64(len(g.Members) + 1), joins: true})
}

func (g *Group) add(m *Member) *Member {
	m.g = g
	g.Members = append(g.Members, m)
	m.start()
	return m
}

// Member returns the member with that id, or nil.
func (g *Group) Member(id uint64) *Member {
	if id == 0 || id > uint64(len(g.Members)) {
		return nil
	}
	return g.Members[id-1]
}

// Shuffled returns the members in a random order.
func (g *Group) Shuffled() []*Member {
	members := slices.Clone(g.Members)
	g.t.Rand().Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return members
}

// Tick passes that many ticks on every member that is up.
func (g *Group) Tick(ticks int) {
	for range ticks {
		g.tick(g.Members...)
	}
}

// tick passes a tick in the network and on these members. The clocks of the others stand still.
func (g *Group) tick(members ...*Member) {
	g.now++
	g.drawClock()
	g.due = append(g.due, g.later[g.now]...)
	delete(g.later, g.now)
	for _, m := range members {
		if m.Up() {
			m.call(m.node.Tick)
		}
	}
	g.run()
}

// Await ticks until done reports true. what completes "waited in vain for".
func (g *Group) Await(what string, done func() bool) {
	for range Patience {
		if done() {
			return
		}
		g.Tick(1)
	}
	g.Failf("waited %d ticks in vain for %s", Patience, what)
}

// Leader returns the leader of the latest term among the members that are up, or nil.
func (g *Group) Leader() (leader *Member) {
	for _, m := range g.Members {
		if m.Leads() && (leader == nil || m.status.Term > leader.status.Term) {
			leader = m
		}
	}
	return leader
}

// AwaitLeader ticks until these members all follow one of them, and returns that one.
func (g *Group) AwaitLeader(members ...*Member) (leader *Member) {
	g.Await(fmt.Sprintf("members %v, a connected majority, to agree on a leader among them", members), func() bool {
		leader = g.Member(members[0].status.Leader)
		return slices.Contains(members, leader) && leader.Leads() && !slices.ContainsFunc(members, func(m *Member) bool {
			return m.status.Leader != leader.ID || m.status.Term != leader.status.Term
		})
	})
	return leader
}

// AwaitApplied ticks until these members have applied index.
func (g *Group) AwaitApplied(index uint64, members ...*Member) {
	for _, m := range members {
		g.Await(fmt.Sprintf("member %d to get index %d and deliver it in Ready.Committed", m.ID, index), func() bool { return m.applied >= index })
	}
}

// Elect makes m the leader, which its log and the network must allow. The others first spend an
// election time-out alone, because a node may refuse votes while it remembers a leader. Then
// only m's clock runs.
func (g *Group) Elect(m *Member) {
	g.Logf("--- member %d is to be elected", m.ID)
	others := slices.DeleteFunc(slices.Clone(g.Members), func(o *Member) bool { return o == m })
	intercept := g.Intercept
	g.Intercept = func(*eraftpb.Message) *eraftpb.Message { return nil }
	for range ElectionTicks {
		g.tick(others...)
	}
	g.Intercept = intercept
	for range Patience {
		if m.Tick(1); m.Leads() {
			return
		}
	}
	g.Failf("member %d was not elected in %d ticks, although a majority can hear it and has no better log", m.ID, Patience)
}

// Committed returns the last index that any leader has committed.
func (g *Group) Committed() uint64 { return g.committed.last() }

// Logf adds a line to the story and to the timeline.
func (g *Group) Logf(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	g.tell(line)
	g.drawLine(line)
}

// tell adds a line to the story only.
func (g *Group) tell(line string) { g.t.Logf("tick %3d  %s", g.now, line) }

// Failf ends the run. The story ends with the state of every member.
func (g *Group) Failf(format string, args ...any) {
	for _, m := range g.Members {
		g.Logf("at the end, %s", m.describe())
	}
	g.blame(fmt.Sprintf(format, args...))
	g.t.Fatalf(format, args...)
}

func (g *Group) chance(p float64) bool { return p > 0 && g.t.Rand().Float64() < p }
