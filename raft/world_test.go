package raft

import (
	"cmp"
	"encoding/binary"
	"flag"
	"hash/maphash"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/raft/tracker"
)

var worldFlag = flag.Bool("world", false, "TestSmallWorld tries all of its worlds and not only the smallest")

// TestSmallWorld tries everything that can happen in a small group: three members,
// two terms, up to three entries. Any message may arrive at any time, in any order,
// or never; any member may stand for election at any time; where writes are slow
// they take as long as they like, and a crash may lose them. No entry that was
// committed anywhere is ever committed otherwise, and no term has two leaders.
//
// Method: a state is the three members, what their disks have, what is being
// written, and the messages on their way. Every action makes another state from
// it; those seen before are not looked at again. Time is not modelled: promises
// and leases are left out, which only lets more happen.
func TestSmallWorld(t *testing.T) {
	testlength.SkipIfShort(t)
	for _, c := range []struct {
		name   string
		large  bool
		limits limits
	}{
		{"two entries", false, limits{}},
		{"three entries", true, limits{proposals: 1}},
		{"slow disks", true, limits{slow: true}},
		{"slow disks and a crash", true, limits{slow: true, crashes: 1, once: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.large && !*worldFlag {
				t.Skip("needs -world")
			}
			explore(t, c.limits)
		})
	}
}

func explore(t *testing.T, l limits) {
	e := explorer{t: t, limits: l, seen: map[uint64]struct{}{}, seed: maphash.MakeSeed()}
	began := time.Now()
	e.visit(newWorld(t))
	for len(e.open) > 0 {
		w := e.open[len(e.open)-1]
		e.open = e.open[:len(e.open)-1]
		e.expand(w)
	}
	t.Logf("%d states, %d actions, %d of them elect somebody, %d commit something, in %v",
		len(e.seen), e.actions, e.elected, e.committed, time.Since(began).Round(time.Millisecond))
	if len(e.seen) < 10_000 || e.elected == 0 || e.committed == 0 {
		t.Error("too little happened")
	}
}

// lastTerm is the second term in which somebody may lead.
const lastTerm = 7

// limits make the world finite. Every leadership writes an entry of its own.
type limits struct {
	proposals int
	slow      bool // writes take their time
	crashes   int
	once      bool // only the first member and the second stand for election, once each
}

// world is one state. It is never changed: an action makes a new one, which shares
// the members that it does not touch.
type world struct {
	members   [3]*inhabitant
	flight    []*flying // sorted by digest
	chosen    []uint64  // terms of the entries committed anywhere, from index 6 on
	leaders   [3]uint64 // of terms 6, 7, ...
	crashes   int
	proposals int
	stood     [3]int // how often each member stood for election, if that is limited
}

// inhabitant is a member with its disk and its writes.
type inhabitant struct {
	node   *Node
	disk   *worldDisk
	writes []Ready
	digest uint64
}

type flying struct {
	m      *eraftpb.Message
	digest uint64
}

type explorer struct {
	t       *testing.T
	limits  limits
	seen    map[uint64]struct{}
	seed    maphash.Seed
	open    []*world
	actions int

	elected, committed int
}

func newWorld(t *testing.T) *world {
	w := new(world)
	for i := range w.members {
		m := &inhabitant{disk: &worldDisk{term: 5, commit: 5}}
		m.start(t, i)
		w.members[i] = m
	}
	return w
}

func (m *inhabitant) start(t *testing.T, i int) {
	n, err := New(Config{
		ID: uint64(i + 1), ElectionTicks: 10, ElectionTicksMax: 20, HeartbeatTicks: 2,
		MaxInflightMessages: 2, Applied: 5, Rand: rand.New(rand.NewPCG(1, 1)),
	}, m.disk)
	if err != nil {
		t.Fatal(err)
	}
	m.node = n
}

// visit looks at a state, unless it was seen.
func (e *explorer) visit(w *world) {
	key := e.digest(w)
	if _, seen := e.seen[key]; seen {
		return
	}
	e.seen[key] = struct{}{}
	e.check(w)
	e.open = append(e.open, w)
}

// check is the safety of one state. It notes what is chosen and who leads.
func (e *explorer) check(w *world) {
	w.chosen = slices.Clone(w.chosen)
	for i, m := range w.members {
		n := m.node
		for index := uint64(6); index <= n.log.committed; index++ {
			term, err := n.log.term(index)
			if err != nil {
				e.t.Fatalf("member %d: committed entry %d: %v", i+1, index, err)
			}
			switch at := int(index - 6); {
			case at == len(w.chosen):
				w.chosen = append(w.chosen, term)
				e.committed++
			case w.chosen[at] != term:
				e.t.Fatalf("entry %d was committed with term %d and is with %d on member %d", index, w.chosen[at], term, i+1)
			}
		}
		if n.role == Leader {
			switch at := n.term - 6; w.leaders[at] {
			case 0:
				w.leaders[at] = n.id
				e.elected++
			case n.id:
			default:
				e.t.Fatalf("term %d is led by %d and by %d", n.term, w.leaders[at], n.id)
			}
		}
	}
}

// expand makes every state that can follow.
func (e *explorer) expand(w *world) {
	for i, f := range w.flight {
		if i > 0 && f.digest == w.flight[i-1].digest {
			continue
		}
		next := *w
		next.flight = slices.Delete(slices.Clone(w.flight), i, i+1)
		e.act(&next, int(f.m.To-1), func(n *Node) { _ = n.Step(f.m) })
	}
	for i, m := range w.members {
		n := m.node
		if len(e.seen) == 1 && i > 0 {
			break // the members are equal at first, so the first may be the one who begins
		}
		if n.term < lastTerm && n.role != Leader && (!e.limits.once || (i < 2 && w.stood[i] == 0)) {
			next := *w
			if e.limits.once {
				next.stood[i]++
			}
			e.act(&next, i, func(n *Node) { n.Campaign() })
		}
		if n.role == Leader && w.proposals < e.limits.proposals {
			next := *w
			next.proposals++
			e.act(&next, i, func(n *Node) { _, _, _ = n.Propose([]byte("x"), nil) })
		}
		if len(m.writes) > 0 {
			e.sync(w, i)
		}
		if w.crashes < e.limits.crashes && len(m.writes) > 0 {
			e.crash(w, i)
		}
	}
}

// act does something to a member and takes its Ready.
func (e *explorer) act(next *world, i int, do func(*Node)) {
	e.actions++
	m := next.members[i].fork()
	next.members[i] = m
	m.node.promise = 0
	do(m.node)
	e.settle(next, m)
	e.visit(next)
}

// settle takes what the member has to give.
func (e *explorer) settle(w *world, m *inhabitant) {
	for m.node.HasReady() {
		rd := m.node.Ready()
		e.post(w, rd.Messages)
		if rd.MustSync || len(rd.MessagesAfterSync) > 0 {
			if e.limits.slow {
				m.writes = append(m.writes, rd)
			} else {
				m.disk = m.disk.written(&rd)
				m.node.log.storage = m.disk
				m.node.Persisted(rd.Number)
				e.post(w, rd.MessagesAfterSync)
			}
		}
		if k := len(rd.Committed); k > 0 {
			m.node.AppliedTo(rd.Committed[k-1].Index)
		}
	}
	m.digest = m.hash(e.seed)
	w.flight = slices.DeleteFunc(slices.Clone(w.flight), func(f *flying) bool {
		return f.m.To == m.node.id && cannotMatter(f.m, m.node)
	})
}

// cannotMatter says that a message can have no effect on a member, now or ever,
// and may as well be lost.
func cannotMatter(m *eraftpb.Message, n *Node) bool {
	switch m.MsgType {
	case eraftpb.MessageType_MsgRequestVote:
		return m.Term < n.term
	case eraftpb.MessageType_MsgRequestVoteResponse:
		return m.Term < n.term || (m.Term == n.term && n.role != Candidate)
	case eraftpb.MessageType_MsgAppendResponse:
		return m.Term < n.term || (m.Term == n.term && n.role == Follower)
	default:
		return false
	}
}

// sync finishes the oldest write of a member.
func (e *explorer) sync(w *world, i int) {
	e.actions++
	next := *w
	m := next.members[i].fork()
	next.members[i] = m
	rd := m.writes[0]
	m.writes = m.writes[1:]
	m.disk = m.disk.written(&rd)
	m.node.log.storage = m.disk
	m.node.Persisted(rd.Number)
	e.post(&next, rd.MessagesAfterSync)
	e.settle(&next, m)
	e.visit(&next)
}

// crash loses what a member had not written, and starts it anew.
func (e *explorer) crash(w *world, i int) {
	e.actions++
	next := *w
	next.crashes++
	m := &inhabitant{disk: w.members[i].disk}
	m.start(e.t, i)
	next.members[i] = m
	e.settle(&next, m)
	e.visit(&next)
}

func (e *explorer) post(w *world, messages []*eraftpb.Message) {
	for _, m := range messages {
		data, err := m.Marshal()
		if err != nil {
			e.t.Fatal(err)
		}
		f := &flying{m, maphash.Bytes(e.seed, data)}
		at, _ := slices.BinarySearchFunc(w.flight, f, func(a, b *flying) int { return cmp.Compare(a.digest, b.digest) })
		w.flight = slices.Insert(slices.Clip(w.flight), at, f)
	}
}

func (e *explorer) digest(w *world) uint64 {
	var h maphash.Hash
	h.SetSeed(e.seed)
	number := func(x uint64) { maphash.WriteComparable(&h, x) }
	for _, m := range w.members {
		number(m.digest)
	}
	for _, f := range w.flight {
		number(f.digest)
	}
	number(uint64(w.crashes))
	number(uint64(w.proposals))
	for _, times := range w.stood {
		number(uint64(times))
	}
	for _, term := range w.chosen {
		number(term)
	}
	return h.Sum64()
}

// hash is all of a member that can make a difference later. Ticks make none here.
func (m *inhabitant) hash(seed maphash.Seed) uint64 {
	n := m.node
	b := make([]byte, 0, 512)
	numbers := func(xs ...uint64) {
		for _, x := range xs {
			b = binary.AppendUvarint(b, x)
		}
	}
	numbers(n.term, n.vote, n.leader, uint64(n.role), n.log.committed, n.log.offset, n.log.sent,
		n.leading.firstIndex, n.leading.uncommittedBytes)
	if n.voteReady != 0 {
		numbers(1 + n.number - n.voteReady)
	}
	numbers(m.disk.term, m.disk.vote, m.disk.commit)
	for _, log := range [][]*eraftpb.Entry{m.disk.entries, n.log.entries} {
		numbers(uint64(len(log)))
		for _, e := range log {
			numbers(e.Term, uint64(len(e.Data)))
		}
	}
	numbers(uint64(len(m.writes)))
	for _, rd := range m.writes {
		b = append(b, rd.String()[len("ready 1"):]...)
		for _, msg := range rd.MessagesAfterSync {
			b = append(b, DescribeMessage(msg)...)
		}
	}
	for _, w := range n.log.writes {
		numbers(w.last)
	}
	for _, p := range n.tracker.Members() {
		numbers(uint64(p.State), uint64(p.Ballot), p.Match, p.Next, uint64(p.Inflights.Count()))
		if p.Waiting {
			numbers(1)
		}
	}
	return maphash.Bytes(seed, b)
}

// fork copies a member so that it can be changed.
func (m *inhabitant) fork() *inhabitant {
	n := *m.node
	n.log.entries = slices.Clone(n.log.entries)
	n.log.writes = slices.Clone(n.log.writes)
	n.log.applying = slices.Clone(n.log.applying)
	n.tracker = tracker.New(n.cfg.MaxInflightMessages, n.cfg.MaxInflightBytes)
	n.tracker.Config = m.node.tracker.Config
	if len(m.node.tracker.Members()) > 0 {
		n.tracker.Follow(1, 0)
	}
	for _, p := range n.tracker.Members() {
		*p = *m.node.tracker.Get(p.ID)
		// The ring is written in place, and nobody outside its package can copy it.
		ring := reflect.ValueOf(&p.Inflights).Elem().FieldByName("ring")
		ring = reflect.NewAt(ring.Type(), unsafe.Pointer(ring.UnsafeAddr())).Elem()
		if ring.Len() > 0 {
			fresh := reflect.MakeSlice(ring.Type(), ring.Len(), ring.Len())
			reflect.Copy(fresh, ring)
			ring.Set(fresh)
		}
	}
	return &inhabitant{node: &n, disk: m.disk, writes: slices.Clone(m.writes)}
}

// worldDisk is a Storage that is never changed.
type worldDisk struct {
	term, vote, commit uint64
	entries            []*eraftpb.Entry // from 6 on
}

// written is the disk after a write.
func (d *worldDisk) written(rd *Ready) *worldDisk {
	next := *d
	if rd.HardState != nil {
		next.term, next.vote, next.commit = rd.HardState.Term, rd.HardState.Vote, rd.HardState.Commit
	}
	if len(rd.Entries) > 0 {
		keep := rd.Entries[0].Index - 6
		next.entries = append(slices.Clone(d.entries[:keep]), rd.Entries...)
	}
	return &next
}

func (d *worldDisk) InitialState() (eraftpb.HardState, eraftpb.ConfState, error) {
	return eraftpb.HardState{Term: d.term, Vote: d.vote, Commit: d.commit},
		eraftpb.ConfState{Voters: []uint64{1, 2, 3}}, nil
}

func (d *worldDisk) FirstIndex() (uint64, error) { return 6, nil }

func (d *worldDisk) LastIndex() (uint64, error) { return 5 + uint64(len(d.entries)), nil }

func (d *worldDisk) Term(index uint64) (uint64, error) {
	switch {
	case index < 5:
		return 0, ErrCompacted
	case index == 5:
		return 5, nil
	case index > 5+uint64(len(d.entries)):
		return 0, ErrUnavailable
	}
	return d.entries[index-6].Term, nil
}

func (d *worldDisk) Entries(lo, hi, _ uint64) ([]*eraftpb.Entry, error) {
	return slices.Clip(d.entries[lo-6 : hi-6]), nil
}

func (d *worldDisk) Snapshot(uint64, uint64) (*eraftpb.Snapshot, error) {
	return nil, ErrSnapshotTemporarilyUnavailable
}
