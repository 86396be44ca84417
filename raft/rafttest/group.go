package rafttest

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
)

// A group's first log is empty and begins after these, as that of a new region does.
const (
	InitialIndex = 5
	InitialTerm  = 5
)

// Config is that of the stories: short time-outs, everything switched on.
func Config(id, seed uint64) raft.Config {
	return raft.Config{
		ID:            id,
		ElectionTicks: 10, ElectionTicksMax: 20, HeartbeatTicks: 2,
		PreVote: true, CheckQuorum: true,
		MaxMessageBytes:     1 << 20,
		MaxInflightMessages: 4,
		MaxUncommittedBytes: 1 << 20,
		MaxCommittedBytes:   1 << 20,
		Rand:                rand.New(rand.NewPCG(seed, id)),
	}
}

// Group is members and the network between them.
type Group struct {
	Members []*Member // by id
	Flight  []*eraftpb.Message
	Checker Checker

	tune func(*raft.Config)
	cut  map[link]bool
	say  io.Writer
	bare bool // says nothing of Readys and messages
}

type link struct{ from, to uint64 }

// NewGroup starts a group. tune may change a member's config.
func NewGroup(conf eraftpb.ConfState, seed uint64, tune func(*raft.Config)) (*Group, error) {
	g := &Group{tune: tune, cut: map[link]bool{}, say: io.Discard, Checker: NewChecker(conf.Voters)}
	for _, ids := range [][]uint64{conf.Voters, conf.Learners} {
		for _, id := range ids {
			cfg := Config(id, seed)
			if tune != nil {
				tune(&cfg)
			}
			m, err := NewMember(cfg, NewStorage(conf, InitialIndex, InitialTerm))
			if err != nil {
				return nil, err
			}
			g.Members = append(g.Members, m)
		}
	}
	return g, nil
}

// Member returns the member with that id.
func (g *Group) Member(id uint64) *Member {
	for _, m := range g.Members {
		if m.ID == id {
			return m
		}
	}
	return nil
}

func (g *Group) sayf(format string, args ...any) {
	if !g.bare {
		fmt.Fprintf(g.say, format+"\n", args...)
	}
}

// post puts messages on the network; a cut link swallows them.
func (g *Group) post(messages []*eraftpb.Message) {
	for _, m := range messages {
		if g.cut[link{m.From, m.To}] {
			g.sayf("  lost %s", raft.DescribeMessage(m))
			continue
		}
		g.Flight = append(g.Flight, m)
	}
}

// Ready takes a Ready of a member, and finishes it unless the member is slow.
func (g *Group) Ready(m *Member) raft.Ready {
	rd, out := m.Ready()
	g.sayf("%d %v", m.ID, rd)
	g.Checker.OnReady(m, &rd)
	for _, msg := range out {
		g.sayf("  send %s", raft.DescribeMessage(msg))
	}
	for _, msg := range rd.MessagesAfterSync {
		g.sayf("  after sync %s", raft.DescribeMessage(msg))
	}
	g.post(out)
	if !m.Slow {
		g.Finish(m, 0)
	}
	return rd
}

// Finish syncs n writes of a member (0: all) and applies what it was given.
func (g *Group) Finish(m *Member, n int) {
	g.post(m.Sync(n))
	g.Checker.OnSync(m)
	g.Checker.Elected(m, g.Members)
	entries, err := m.Apply()
	if err != nil {
		g.Checker.breach("member %d: %v", m.ID, err)
	}
	g.Checker.OnApply(m, entries)
}

// Add starts a member that has nothing: it waits for a leader that knows it.
func (g *Group) Add(id, seed uint64) (*Member, error) {
	cfg := Config(id, seed)
	if g.tune != nil {
		g.tune(&cfg)
	}
	m, err := NewMember(cfg, NewStorage(eraftpb.ConfState{}, 0, 0))
	if err != nil {
		return nil, err
	}
	g.Members = append(g.Members, m)
	slices.SortFunc(g.Members, func(a, b *Member) int { return cmp.Compare(a.ID, b.ID) })
	return m, nil
}

// Deliver hands a message to its addressee, if that is up.
func (g *Group) Deliver(msg *eraftpb.Message) {
	m := g.Member(msg.To)
	if m == nil || m.Node == nil {
		g.sayf("lost %s", raft.DescribeMessage(msg))
		return
	}
	g.sayf("deliver %s", raft.DescribeMessage(msg))
	g.Checker.OnAnswer(m, g.Step(m, msg))
}

// Step hands a message, perhaps a forged one, to a member.
func (g *Group) Step(m *Member, msg *eraftpb.Message) error {
	err := m.Node.Step(msg)
	if err != nil {
		g.sayf("%v", err)
	}
	g.Checker.OnStep(m)
	g.Checker.Elected(m, g.Members)
	return err
}

// Settle takes Readys and delivers messages until there are no more.
func (g *Group) Settle() error {
	for range 10_000 {
		quiet := true
		for _, m := range g.Members {
			if m.Node != nil && m.Node.HasReady() {
				quiet = false
				g.Ready(m)
			}
		}
		flight := g.Flight
		g.Flight = nil
		for _, msg := range flight {
			quiet = false
			g.Deliver(msg)
		}
		if quiet {
			return g.Checker.Err()
		}
	}
	return errors.New("the group does not settle")
}

// Cut loses everything from one member to another from now on, also what is on
// its way.
func (g *Group) Cut(from, to uint64) {
	g.cut[link{from, to}] = true
	kept := g.Flight[:0]
	for _, m := range g.Flight {
		if m.From != from || m.To != to {
			kept = append(kept, m)
		}
	}
	g.Flight = kept
}

// Isolate cuts a member off in both directions.
func (g *Group) Isolate(id uint64) {
	for _, m := range g.Members {
		if m.ID != id {
			g.Cut(id, m.ID)
			g.Cut(m.ID, id)
		}
	}
}

// Crash ends a member; what was on its way to or from it stays on its way.
func (g *Group) Crash(m *Member, unflushed uint64) {
	m.Crash(unflushed)
	g.Checker.OnCrash(m)
}

// SetBack ends a member and gives it the disk that was copied. That breaks Raft's
// assumptions, so it disables the Checker.
func (g *Group) SetBack(m *Member) {
	g.Crash(m, 0)
	m.Storage, m.applied, m.confs = m.copied.Storage, m.copied.applied, m.copied.confs
	g.Checker.silent = true
}

// Heal mends all links.
func (g *Group) Heal() { clear(g.cut) }
