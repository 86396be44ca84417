package groups

import (
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/tests/sim"
)

// result of an operation.
type result uint8

const (
	open    result = iota
	done           // it happened
	refused        // it did not happen and never will
	unknown
)

// op is one operation of a client.
type op struct {
	id        uint64 // from 1, in its group
	group     *group
	write     bool
	register  byte
	machine   int    // where it went
	floor     uint64 // what it must see
	began     uint64 // of a read, by the clock of its register
	follower  bool   // a read that asked a follower
	result    result
	appliedAt uint64 // of a write, once anybody has applied it
	then      func(result, int)
}

func (o *op) command() command { return command{id: o.id, register: o.register} }

// client does one operation after the other, at whom it takes for the leader.
type client struct {
	group  *group
	rand   *rand.Rand
	target int
	turn   uint64
}

func newClient(g *group, number int) *client {
	return &client{group: g, rand: g.cluster.World.Rand(forClient, g.id, uint64(number))}
}

// pause goes on in a while.
func (cl *client) pause() {
	c := cl.group.cluster
	c.World.After(time.Duration(cl.rand.Int64N(int64(2*c.options.think))), cl.next)
}

// next does an operation, unless the time of faults is over.
func (cl *client) next() {
	c := cl.group.cluster
	if c.resting {
		return
	}
	cl.turn++
	turn := cl.turn
	goOn := func() {
		if cl.turn == turn {
			cl.pause()
		}
	}
	cl.do(!cl.group.quiet && cl.rand.IntN(100) >= c.options.readPercent, func(_ result, leader int) {
		cl.target = leader
		goOn()
	})
	// A client that gets no answer tries something else.
	c.World.After(2*time.Second+time.Duration(cl.rand.IntN(3000))*time.Millisecond, func() {
		if cl.turn == turn {
			cl.target = 0
			goOn()
			cl.turn++ // a late answer changes nothing
		}
	})
}

// do sends one operation; then is told the result and who may lead.
func (cl *client) do(write bool, then func(result, int)) {
	c := cl.group.cluster
	if cl.target == 0 || cl.rand.IntN(20) == 0 {
		cl.target = 1 + cl.rand.IntN(c.options.machines)
	}
	o := cl.group.newOp(write, byte(cl.rand.IntN(registers)), cl.target, then)
	c.World.After(time.Duration(50+cl.rand.IntN(2000))*time.Microsecond, func() { c.arrive(o) })
}

// arrive: the operation reaches its machine.
func (c *cluster) arrive(o *op) {
	m := c.Site.Machine(o.machine)
	o.group.judge.onBegin(o)
	if !m.Up() {
		c.answer(o, refused, 0)
		return
	}
	c.open[o.machine] = append(c.open[o.machine], o)
	m.Do(func() { c.serve(o) })
}

func (c *cluster) serve(o *op) {
	r := c.stores[o.machine].replicaOf(o.group)
	switch {
	case r == nil, o.write && r.node.Role() != raft.Leader:
		c.answer(o, refused, 0)
	case o.write:
		r.propose(o)
	default:
		r.startRead(o)
	}
}

// answer ends an operation.
func (c *cluster) answer(o *op, res result, index uint64) {
	if o == nil {
		return
	}
	if o.result != open {
		c.World.Fail("group %d: operation %d was answered twice", o.group.id, o.id)
		return
	}
	if c.World.Traced() {
		c.World.Sayf("group %d machine %d: operation %d (write: %v) is answered %v at %d", o.group.id, o.machine, o.id, o.write, res, index)
	}
	c.World.Note(o.group.id, o.id, uint64(res), index)
	o.result = res
	switch res {
	case done:
		o.group.judge.onAnswer(o, index)
		if o.write {
			c.tally.Counts[sim.Writes]++
		}
	case refused:
		o.group.judge.onRefused(o)
		c.tally.Counts[sim.RefusedOps]++
		if o.appliedAt != 0 && o.write {
			c.World.Fail("group %d: write %d is refused, and was applied at %d", o.group.id, o.id, o.appliedAt)
		}
	default:
		c.tally.Counts[sim.UnknownOps]++
	}
	c.close(o)
	leader := 0
	if r := c.stores[o.machine].replicaOf(o.group); r != nil && r.role.Leader != 0 {
		leader = o.group.machineOf(r.role.Leader)
	}
	if o.then != nil {
		c.World.After(time.Duration(100)*time.Microsecond, func() { o.then(res, leader) })
	}
}

func (c *cluster) close(o *op) {
	at := c.open[o.machine]
	for i := range at {
		if at[i] == o {
			c.open[o.machine] = append(at[:i:i], at[i+1:]...)
			return
		}
	}
}

// hangUp: a machine died, and nobody knows what became of its operations.
func (c *cluster) hangUp(machine int) {
	ops := c.open[machine]
	c.open[machine] = nil
	for _, o := range ops {
		c.answer(o, unknown, 0)
	}
}

func (r result) String() string {
	return [...]string{"open", "done", "refused", "unknown"}[r]
}
