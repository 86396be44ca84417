package raft_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raft/rafttest"
)

// TestOldCopies sets the disks of two of three members back to an earlier moment and lets the
// group go on. Whoever is not taken out, for what it has lost (LogLost) or for what it alone
// has (Forked), must end with the same committed log as the others; and no member that was
// spared gives up what it had committed.
func TestOldCopies(t *testing.T) {
	testlength.SkipIfShort(t)
	forked, lost := 0, 0
	for seed := range uint64(min(*seeds, 2000)) {
		o := newOldCopies(t, seed)
		o.run(200 + o.rng.IntN(300))
		for _, m := range o.group.Members[:2] {
			m.Copy()
		}
		o.run(o.rng.IntN(600))
		spared := o.group.Members[2]
		committed := o.committed(spared)
		for _, m := range o.group.Members[:2] {
			o.group.SetBack(m)
		}
		if o.rng.IntN(2) == 0 {
			o.group.Crash(spared, 0)
		}
		for _, m := range o.group.Members {
			if m.Node == nil {
				m.UsedTerm = 1000 // there were never so many
				if err := m.Restart(); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		}
		o.run(500)
		o.levelOut()
		if now := o.committed(spared); len(now) < len(committed) || fmt.Sprint(now[:len(committed)]) != fmt.Sprint(committed) {
			t.Fatalf("seed %d: the spared member had committed %v and has %v", seed, committed, now)
		}
		var left []string
		for _, m := range o.group.Members {
			switch why := o.out[m.ID]; {
			case errors.As(why, new(*raft.Forked)):
				forked++
			case why != nil:
				lost++
			default:
				left = append(left, fmt.Sprint(o.committed(m)))
			}
		}
		if len(left) > 1 && left[0] != left[len(left)-1] {
			t.Fatalf("seed %d: those in service have committed\n%s\n%s", seed, left[0], left[len(left)-1])
		}
	}
	t.Logf("%d forked, %d with a lost log", forked, lost)
	if *seeds >= 1000 && (forked < 100 || lost < 10) {
		t.Errorf("too little happened")
	}
}

type oldCopies struct {
	t     *testing.T
	rng   *rand.Rand
	group *rafttest.Group
	out   map[uint64]error // members out of service, and why
}

func newOldCopies(t *testing.T, seed uint64) *oldCopies {
	rng := rand.New(rand.NewPCG(seed, 0x01d))
	group, err := rafttest.NewGroup(eraftpb.ConfState{Voters: []uint64{1, 2, 3}}, seed, func(c *raft.Config) {
		c.MaxMessageBytes = uint64(20 + rng.IntN(100))
	})
	if err != nil {
		t.Fatal(err)
	}
	return &oldCopies{t, rng, group, map[uint64]error{}}
}

// run takes steps of any kind, in bad weather.
func (o *oldCopies) run(steps int) {
	for range steps {
		m := o.group.Members[o.rng.IntN(3)]
		switch draw := o.rng.IntN(100); {
		case draw < 35:
			o.group.Tick(m)
		case draw < 70:
			o.deliver(o.rng.IntN(10) == 0)
		case draw < 90:
			o.group.Ready(m)
		case draw < 98:
			_, _, _ = m.Node.Propose([]byte{byte(draw)}, nil)
		case draw < 99:
			o.group.Isolate(m.ID)
		default:
			o.group.Heal()
		}
	}
}

// levelOut lets the group do what it has left to do.
func (o *oldCopies) levelOut() {
	o.group.Heal()
	for range 200 {
		for _, m := range o.group.Members {
			o.group.Tick(m)
		}
		for range 20 {
			for _, m := range o.group.Members {
				if m.Node.HasReady() {
					o.group.Ready(m)
				}
			}
			for range len(o.group.Flight) {
				o.deliver(false)
			}
		}
	}
}

// deliver delivers or loses a message. Nobody hears of a member that is out of service, or tells it anything.
func (o *oldCopies) deliver(lose bool) {
	if len(o.group.Flight) == 0 {
		return
	}
	i := o.rng.IntN(min(len(o.group.Flight), 4))
	m := o.group.Flight[i]
	o.group.Flight = append(o.group.Flight[:i:i], o.group.Flight[i+1:]...)
	if lose || o.out[m.From] != nil || o.out[m.To] != nil {
		return
	}
	err := o.group.Step(o.group.Member(m.To), clone(o.t, m))
	if errors.As(err, new(*raft.Forked)) || errors.As(err, new(*raft.LogLost)) {
		o.out[m.To] = err
	}
}

// committed are the terms of the entries that a member has applied.
func (o *oldCopies) committed(m *rafttest.Member) (terms []uint64) {
	entries, err := m.Storage.Entries(rafttest.InitialIndex+1, m.Applied()+1, 1<<30)
	if err != nil {
		o.t.Fatal(err)
	}
	for _, e := range entries {
		terms = append(terms, e.Term)
	}
	return terms
}
