package members

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/tests/sim"
)

// member is a machine that runs a scheduler.
type member struct {
	group   *Group
	id      int
	clock   sim.Clock
	offset  time.Duration // of its wall clock
	process *process      // nil while it is down

	pauses, cuts int // faults under way
}

// process is one run of a member. It is the env.Env of that run.
type process struct {
	*sim.Tasks
	member *member
	open   []*request
}

// Now implements env.Env. The clock also moves while the process is paused.
func (p *process) Now() time.Time { return sim.Epoch.Add(p.member.clock.Now()) }

// wallClock is the env.Env of timestamps.
type wallClock struct{ *process }

func (w wallClock) Now() time.Time { return w.process.Now().Add(w.member.offset) }

// start starts a process, unless one runs.
func (m *member) start() {
	if m.process != nil {
		return
	}
	g := m.group
	g.World.Sayf("member %d starts", m.id)
	p := &process{Tasks: sim.NewTasks(g.World, &m.clock, g.Rand.Uint64()), member: m}
	p.Paused = func() bool { return m.pauses > 0 }
	m.process = p
	name := fmt.Append(nil, m.id)
	elector := election.New(election.Options{
		KV: connection{process: p}, Value: name, Own: func(value []byte) bool { return bytes.Equal(value, name) },
		Pulse: g.Pulse, Lease: g.Lease, Env: p, Logger: g.Logger.With("member", m.id),
	})
	p.Start(func() { elector.Run(context.Background(), p.lead) })
}

// kill ends the process wherever it is. Its requests may still arrive.
func (m *member) kill() {
	p, g := m.process, m.group
	if p == nil {
		return
	}
	m.process = nil
	p.End()
	g.terms = slices.DeleteFunc(g.terms, func(t *Term) bool { return t.process == p })
	for _, r := range p.open {
		g.World.After(g.latency(), func() { r.then(errNotLeader) })
	}
}

func (m *member) wake() {
	if m.process != nil {
		m.process.Wake()
	}
}
