package raft_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raft/rafttest"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "run TestRandomSchedules with this seed only")
	seeds     = flag.Int("seeds", 1000, "how many seeds TestRandomSchedules runs")
	firstFlag = flag.Uint64("first", 1, "first seed of TestRandomSchedules")
)

// TestRandomSchedules runs groups through random weather and holds them against
// rafttest.Checker after every step: one leader a term, one entry an index,
// nothing applied is ever lost.
//
// Method: each step is one draw. Messages are delivered out of order, lost and
// repeated; links are cut one way; syncs are held back; members crash, lose what
// was not synced and some of the data, and restart; logs are compacted. Members
// are added, promoted, demoted and removed, leadership is handed on, groups fall
// asleep, followers read. Then everything heals, and the group must elect, commit
// and level out.
func TestRandomSchedules(t *testing.T) {
	testlength.SkipIfShort(t)
	var sum tally
	first, last := *firstFlag, *firstFlag+uint64(*seeds)-1
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag
	}
	for seed := first; seed <= last; seed++ {
		w := newWeather(t, seed)
		w.storm(5_000)
		w.heal()
		sum.add(w.tally)
	}
	t.Logf("seeds %d to %d: %+v", first, last, sum)
	if *seedFlag == 0 && *seeds >= 1000 {
		sum.require(t)
	}
}

// tally is what happened, so that a run in which nothing did is not taken for proof.
type tally struct {
	applied, elections, crashes, lost, repeated, delayed, snapshots, reads uint64
	changes, joints, transfers, handed, sleeps, followerReads, taught      uint64
}

func (s *tally) add(o tally) {
	s.applied += o.applied
	s.elections += o.elections
	s.crashes += o.crashes
	s.lost += o.lost
	s.repeated += o.repeated
	s.delayed += o.delayed
	s.snapshots += o.snapshots
	s.reads += o.reads
	s.changes += o.changes
	s.joints += o.joints
	s.transfers += o.transfers
	s.handed += o.handed
	s.sleeps += o.sleeps
	s.followerReads += o.followerReads
	s.taught += o.taught
}

func (s *tally) require(t *testing.T) {
	t.Helper()
	if s.applied < 15_000 || s.elections < 3_000 || s.crashes < 10_000 || s.lost < 5_000 ||
		s.repeated < 5_000 || s.delayed < 10_000 || s.snapshots < 100 || s.reads < 3_000 ||
		s.changes < 1_000 || s.joints < 500 || s.transfers < 1_000 || s.handed < 100 ||
		s.sleeps < 200 || s.followerReads < 1_000 || s.taught < 100 {
		t.Errorf("too little happened: %+v", *s)
	}
}

// newcomers is up to which id members may join.
const newcomers = 6

type weather struct {
	t     *testing.T
	seed  uint64
	rng   *rand.Rand
	group *rafttest.Group
	tally tally
	sent  uint64

	handing map[uint64]uint64 // whom leadership was to be handed on, and in which term

	reads map[string]uint64 // open reads and what was applied anywhere when they were asked
}

func newWeather(t *testing.T, seed uint64) *weather {
	rng := rand.New(rand.NewPCG(seed, 0x5eed))
	conf := eraftpb.ConfState{}
	for id := range []uint64{1, 3, 3, 3, 5}[rng.IntN(5)] {
		conf.Voters = append(conf.Voters, id+1)
	}
	if rng.IntN(4) == 0 {
		conf.Learners = []uint64{9}
	}
	preVote, checkQuorum, unpersisted := rng.IntN(2) == 0, rng.IntN(2) == 0, rng.IntN(3) == 0
	group, err := rafttest.NewGroup(conf, seed, func(c *raft.Config) {
		c.PreVote, c.CheckQuorum = preVote, checkQuorum
		c.MaxMessageBytes = uint64(20 + rng.IntN(100))
		c.MaxInflightMessages = 1 + rng.IntN(4)
		c.MaxCommittedBytes = uint64(20 + rng.IntN(200))
		c.MaxUncommittedBytes = uint64(50 + rng.IntN(500))
		c.ApplyUnpersisted = unpersisted
	})
	if err != nil {
		t.Fatal(err)
	}
	group.Checker.Unpersisted = unpersisted
	for id := range uint64(newcomers) {
		if group.Member(id+1) == nil {
			if _, err := group.Add(id+1, seed); err != nil {
				t.Fatal(err)
			}
		}
	}
	return &weather{t: t, seed: seed, rng: rng, group: group, reads: map[string]uint64{}, handing: map[uint64]uint64{}}
}

func (w *weather) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d: %s (again: go test -run TestRandomSchedules -seed %d)",
		w.seed, fmt.Sprintf(format, args...), w.seed)
}

func (w *weather) check() {
	w.t.Helper()
	if err := w.group.Checker.Err(); err != nil {
		w.fail("%v", err)
	}
}

func (w *weather) member() *rafttest.Member {
	return w.group.Members[w.rng.IntN(len(w.group.Members))]
}

// leader is somebody who thinks so, or the member if nobody does.
func (w *weather) leader(m *rafttest.Member) *rafttest.Member {
	for _, i := range w.rng.Perm(len(w.group.Members)) {
		if other := w.group.Members[i]; other.Node != nil && other.Node.Role() == raft.Leader {
			return other
		}
	}
	return m
}

// storm takes steps of any kind.
func (w *weather) storm(steps int) {
	for range steps {
		w.step(w.member())
		w.check()
	}
}

func (w *weather) step(m *rafttest.Member) {
	draw := w.rng.IntN(1000)
	if m.Node == nil {
		if draw < 100 {
			if err := m.Restart(); err != nil {
				w.fail("%v", err)
			}
		}
		return
	}
	switch {
	case draw < 250:
		w.group.Tick(m)
	case draw < 450:
		w.deliver()
	case draw < 600:
		w.ready(m)
	case draw < 700:
		w.group.Finish(m, w.rng.IntN(3))
		w.group.Checker.Durable(w.group.Members)
	case draw < 800:
		w.propose(m)
	case draw < 815:
		w.change(w.leader(m))
	case draw < 825:
		w.transfer(w.leader(m))
	case draw < 850:
		w.sleep(w.leader(m))
	case draw < 875:
		w.read(m)
	case draw < 880:
		w.teach(m)
	case draw < 900:
		m.Slow = !m.Slow
		w.tally.delayed++
	case draw < 910:
		w.crash(m)
	case draw < 925:
		w.cut(m)
	case draw < 945:
		w.group.Heal()
	case draw < 965:
		w.compact(m)
	case draw < 980:
		m.Node.Campaign()
	case draw < 990:
		m.Node.ReportUnreachable(w.member().ID)
	default:
		m.Node.ReportSnapshot(w.member().ID, w.rng.IntN(2) == 0)
	}
	if m.Node != nil {
		w.group.Checker.OnStep(m)
	}
}

// ready takes a Ready, and holds the reads in it against what was applied when
// they were asked.
func (w *weather) ready(m *rafttest.Member) {
	rd := w.group.Ready(m)
	if rd.Role != nil && rd.Role.Role == raft.Leader && rd.Role.Term == w.handing[m.ID]+1 {
		w.tally.handed++
	}
	for _, r := range rd.Reads {
		if asked := w.reads[string(r.Context)]; r.Index < asked {
			w.fail("read at %d, %d was applied when it was asked", r.Index, asked)
		}
		w.tally.reads++
		if m.Node.Role() == raft.Follower {
			w.tally.followerReads++
		}
	}
	if rd.Snapshot != nil {
		w.tally.snapshots++
	}
}

func (w *weather) deliver() {
	flight := w.group.Flight
	if len(flight) == 0 {
		return
	}
	i := w.rng.IntN(min(len(flight), 6))
	msg := flight[i]
	draw := w.rng.IntN(10)
	if draw == 0 {
		w.tally.repeated++
	} else {
		w.group.Flight = append(flight[:i:i], flight[i+1:]...)
	}
	if draw == 1 || len(flight) > 200 {
		w.tally.lost++
		return
	}
	w.group.Deliver(clone(w.t, msg))
}

// clone sends a message over a wire, so that members share nothing.
func clone(t *testing.T, m *eraftpb.Message) *eraftpb.Message {
	data, err := m.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	out := new(eraftpb.Message)
	if err := out.Unmarshal(data); err != nil {
		t.Fatal(err)
	}
	return out
}

func (w *weather) propose(m *rafttest.Member) {
	w.sent++
	_, _, _ = m.Node.Propose(fmt.Appendf(nil, "%d-%d", m.ID, w.sent), nil) // not leader, or too much
	if w.sent%4 != 0 {
		m.Node.OfferRound()
	}
}

func (w *weather) read(m *rafttest.Member) {
	name := fmt.Sprintf("%d-%d", m.ID, len(w.reads))
	if m.Node.FollowerRead([]byte(name)) == nil {
		w.reads[name] = w.group.Checker.Applied()
	}
}

// change proposes anything at all; most of it is refused.
func (w *weather) change(m *rafttest.Member) {
	cc := &eraftpb.ConfChangeV2{Transition: eraftpb.ConfChangeTransition(w.rng.IntN(3))}
	for range w.rng.IntN(3) {
		cc.Changes = append(cc.Changes, &eraftpb.ConfChangeSingle{
			ChangeType: eraftpb.ConfChangeType(w.rng.IntN(3)), NodeId: 1 + uint64(w.rng.IntN(newcomers)),
		})
	}
	if w.rng.IntN(3) == 0 {
		*cc = eraftpb.ConfChangeV2{} // leave
	}
	if _, _, err := m.Node.ProposeConfChange(cc); err == nil {
		w.tally.changes++
		if len(cc.Changes) != 1 {
			w.tally.joints++
		}
	}
}

// teach gives a member what another one knows to be committed and has on its disk,
// past every leader.
func (w *weather) teach(m *rafttest.Member) {
	from := w.member()
	if from == m || from.Node == nil {
		return
	}
	first, _ := from.Storage.FirstIndex()
	last, _ := from.Storage.LastIndex()
	last = min(last, from.Node.Committed(), from.Node.Status().Durable) // the disk may still have entries that were replaced
	if last < first {
		return
	}
	before := first - 1 + uint64(w.rng.IntN(int(last-first)+2))
	term, err := from.Storage.Term(before)
	if err != nil {
		w.fail("%v", err)
	}
	var entries []*eraftpb.Entry
	if before < last {
		stored, err := from.Storage.Entries(before+1, last+1, 1<<30)
		if err != nil {
			w.fail("%v", err)
		}
		entries = clone(w.t, &eraftpb.Message{Entries: stored}).Entries
	}
	committed := m.Node.Committed()
	switch err := m.Node.Learn(before, term, entries); {
	case err == nil && m.Node.Committed() < last:
		w.fail("peer %d was taught up to %d and knows %d", m.ID, last, m.Node.Committed())
	case err != nil && before <= committed:
		w.fail("peer %d has committed up to %d, and does not learn what follows %d: %v", m.ID, committed, before, err)
	case err == nil && committed < last:
		w.tally.taught++
	}
}

func (w *weather) transfer(m *rafttest.Member) {
	to := w.member().ID
	if m.Node.TransferLeader(to) == nil {
		w.tally.transfers++
		w.handing[to] = m.Node.Term()
	}
}

// sleep does to a member what a store that looks after idle groups would.
func (w *weather) sleep(m *rafttest.Member) {
	leader := w.group.Member(m.Node.Leader())
	switch {
	case w.rng.IntN(4) == 0:
		m.Node.Wake()
	case leader != nil && leader.Node == nil:
		m.Node.LeaderGone(leader.ID)
	default:
		if m.Node.Quiesce() {
			w.tally.sleeps++
		}
	}
}

func (w *weather) crash(m *rafttest.Member) {
	w.tally.crashes++
	unflushed := uint64(w.rng.IntN(6))
	if w.group.Checker.Unpersisted {
		// The data may be ahead of the log; a caller that allows this flushes the
		// log first. Here the data falls back to it.
		unflushed += m.Ahead()
	}
	w.group.Crash(m, unflushed)
}

func (w *weather) cut(m *rafttest.Member) {
	if other := w.member(); w.rng.IntN(2) == 0 {
		w.group.Cut(m.ID, other.ID)
	} else {
		w.group.Isolate(m.ID)
	}
}

func (w *weather) compact(m *rafttest.Member) {
	index := m.Applied()
	if m.Storage.MakeSnapshot(index) != nil {
		return
	}
	_ = m.Storage.Compact(index - min(index, uint64(w.rng.IntN(4)))) // beyond the log: nothing to do
}

// heal lets the sun shine: everybody runs, all disks are fast, nothing is lost.
// The group then has to elect a leader, commit, and become equal, and nothing may
// be left in flight.
func (w *weather) heal() {
	g := w.group
	g.Heal()
	for _, m := range g.Members {
		m.Slow = false
		if m.Node == nil {
			if err := m.Restart(); err != nil {
				w.fail("%v", err)
			}
		}
		g.Finish(m, 0)
		m.Node.Wake()
	}
	for range 400 {
		for _, m := range g.Members {
			g.Tick(m)
			// A snapshot that was lost is reported by whoever lost it.
			for _, other := range g.Members {
				m.Node.ReportSnapshot(other.ID, false)
			}
			_ = m.Storage.MakeSnapshot(m.Applied())
		}
		if err := g.Settle(); err != nil {
			w.fail("%v", err)
		}
		if w.level() {
			g.Checker.Durable(g.Members)
			w.check()
			w.tally.applied += g.Checker.Applied() - rafttest.InitialIndex
			w.tally.elections += g.Checker.Leaderships()
			return
		}
	}
	for _, m := range g.Members {
		w.t.Logf("%+v", m.Node.Status())
	}
	w.fail("the group did not come to rest")
}

// level says whether a leader has brought everybody to its own end, and owes nothing.
func (w *weather) level() bool {
	for _, m := range w.group.Members {
		s := m.Node.Status()
		if s.Role != raft.Leader || s.Applied != s.LastIndex || m.Node.MinMatch() != s.LastIndex {
			continue
		}
		for _, p := range s.Progress {
			if p.Inflight != 0 {
				w.fail("%d appends to %d are still counted as in flight", p.Inflight, p.ID)
			}
		}
		if m.Node.UncommittedBytes() != 0 {
			w.fail("%d uncommitted bytes at rest", m.Node.UncommittedBytes())
		}
		for _, p := range s.Progress {
			other := w.group.Member(p.ID)
			if o := other.Node.Status(); o.Applied != s.LastIndex || o.Term != s.Term {
				return false
			}
		}
		return true
	}
	return false
}
