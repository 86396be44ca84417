package groups

import (
	"encoding/binary"
	"iter"
	"math/rand/v2"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Purposes of random streams.
const (
	forOptions = sim.TenantPurpose + iota
	forStore
	forLog
	forNode
	forClient
	forMembers
	forPhase
	forCollector
)

// cluster is a run under way.
type cluster struct {
	*sim.Site
	options   options
	bug       string
	groups    []*group
	stores    []*store // by machine; nil while it is down
	open      [][]*op  // by machine
	slowApply []int    // faults under way, by machine
	touched   []*replica
	tally     sim.Tally
	resting   bool
}

// group is what a group is to the whole cluster.
type group struct {
	cluster *cluster
	id      uint64
	members []member // by id, which is the place plus one
	ops     []*op    // by id, which is the place plus one
	judge   *judge
	quiet   bool // clients only read for a while
	probed  bool // a write was answered after the faults
}

// member is a replica of a group, whichever Raft runs it.
type member struct {
	machine int
	platter *platter
	promise promise
}

// promise is what an answer to a heartbeat means: not to vote against that leader
// for the shortest election time-out. It binds a member through a restart.
type promise struct{ leader, term, round uint64 }

// Run is the tenant.
func Run(run sim.Run) sim.Report {
	w := sim.NewWorld(run.Seed, run.Line)
	o := drawOptions(w.Rand(forOptions))
	draw := run.Draw(w, o.machines, Faults)
	c := newCluster(w, o, draw.Swarm, run.Bug)
	w.Sayf("%v; %v", o, draw.Swarm)
	c.Schedule(draw.Plan)
	err := w.Run(run.Length)
	if err == nil {
		err = c.rest()
	}
	for _, g := range c.groups {
		if why := g.judge.explained(); err == nil && why != nil {
			w.Fail("group %d: %v", g.id, why)
			err = w.Err()
		}
	}
	c.tally.Collect(c.Site)
	return sim.Report{Err: err, Hash: w.Hash(), Events: w.Events(), Plan: draw.Plan, Places: draw.Places,
		Drawn: o.String() + "\n" + draw.Swarm.String(), Tally: c.tally}
}

// Faults that mean something here.
var Faults = []sim.Kind{sim.PowerCut, sim.KillProcess, sim.PowerAtEffect, sim.KillAtEffect, sim.PowerAtChange,
	sim.Pause, sim.SlowDisk, sim.StuckDisk, sim.Skew, sim.LateTicks, sim.Isolate, sim.CutOneWay, sim.CutPair, sim.Split, sim.Clog, sim.Storm,
	sim.SlowApply, sim.Campaign, sim.Compact, sim.Transfer, sim.Reconfigure}

func newCluster(w *sim.World, o options, swarm sim.Swarm, bug string) *cluster {
	c := &cluster{
		Site: sim.NewSite(w, o.machines, tick, swarm), options: o, bug: bug,
		stores: make([]*store, o.machines+1), open: make([][]*op, o.machines+1), slowApply: make([]int, o.machines+1),
	}
	w.AfterEach = c.observe
	c.Network.Deliver = c.deliver
	c.Network.Lost = c.lost
	c.Disturb = c.disturb
	c.Site.Leader = c.leader
	for id := range uint64(o.groups) {
		c.groups = append(c.groups, newGroup(c, id+1))
	}
	w.After(gcInterval, c.collect)
	for _, m := range c.Machines {
		m.Boot = c.boot
		w.After(time.Duration(m.ID)*time.Millisecond, m.Start)
	}
	return c
}

func newGroup(c *cluster, id uint64) *group {
	g := &group{cluster: c, id: id}
	g.judge = newJudge(g)
	first := &image{index: initialIndex, term: initialTerm}
	machines := c.World.Rand(forMembers, id).Perm(c.options.machines)
	for i := range c.options.replicas {
		g.members = append(g.members, member{machine: machines[i] + 1, platter: &platter{image: first}})
		first.conf.Voters = append(first.conf.Voters, uint64(i+1))
	}
	for number := range c.options.clients {
		newClient(g, number).pause()
	}
	if c.options.phase > 0 {
		g.nextPhase(c.World.Rand(forPhase, id))
	}
	return g
}

// nextPhase ends a time of writing or of silence. A member that was cut off can
// be elected only while the others have nothing that it lacks.
func (g *group) nextPhase(r *rand.Rand) {
	g.cluster.World.After(time.Duration(r.Int64N(int64(2*g.cluster.options.phase))), func() {
		g.quiet = !g.quiet
		g.nextPhase(r)
	})
}

// all are the ids of everybody who was ever meant to be a member.
func (g *group) all() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for i := range g.members {
			if !yield(uint64(i + 1)) {
				return
			}
		}
	}
}

func (g *group) machineOf(member uint64) int    { return g.members[member-1].machine }
func (g *group) promise(member uint64) *promise { return &g.members[member-1].promise }
func (g *group) platter(member uint64) *platter { return g.members[member-1].platter }

// replica is a member that runs, nil if it does not.
func (g *group) replica(member uint64) *replica {
	r := g.cluster.stores[g.machineOf(member)].replicaOf(g)
	if r == nil || r.id != member {
		return nil
	}
	return r
}

// running are the members that run.
func (g *group) running() (all []*replica) {
	for id := range g.all() {
		if r := g.replica(id); r != nil {
			all = append(all, r)
		}
	}
	return all
}

func (g *group) newOp(write bool, register byte, machine int, then func(result, int)) *op {
	o := &op{id: uint64(len(g.ops) + 1), group: g, write: write, register: register, machine: machine, then: then}
	g.ops = append(g.ops, o)
	return o
}

func (g *group) op(id uint64) *op {
	if id == 0 || id > uint64(len(g.ops)) {
		return nil
	}
	return g.ops[id-1]
}

// observe has the judges look at what was touched.
func (c *cluster) observe() {
	for _, r := range c.touched {
		r.touched = false
		if c.stores[r.store.machine.ID] == r.store && !r.stopped {
			r.group.judge.observe(r)
		}
	}
	c.touched = c.touched[:0]
}

// onDurable: a change is on its disk.
func (c *cluster) onDurable(change *change) {
	r := change.replica
	r.group.judge.onDurable(change, r.platter)
	r.platter.apply(change)
}

// post puts a message of a group on the network, with the life that sends it.
// Group 0 is the stores' own.
func (c *cluster) post(from *store, to int, group uint64, data []byte) {
	data = binary.BigEndian.AppendUint64(data, group)
	data = binary.BigEndian.AppendUint64(data, from.machine.Life())
	c.World.NoteBytes(data)
	c.Network.Send(from.machine.ID, to, data)
}

const envelopeBytes = 16

func (c *cluster) deliver(from, to int, data []byte) {
	c.Machine(to).Do(func() {
		at := len(data) - envelopeBytes
		group, life := binary.BigEndian.Uint64(data[at:]), binary.BigEndian.Uint64(data[at+8:])
		s := c.stores[to]
		s.hear(from, life)
		if group == 0 {
			return
		}
		m := new(eraftpb.Message)
		if err := m.Unmarshal(data[:at]); err != nil {
			c.World.Fail("a message from machine %d to %d: %v", from, to, err)
			return
		}
		g := c.groups[group-1]
		c.sayMessage("takes", g, m)
		s.receive(g, m)
	})
}

// lost: the sender sees that the connection is broken, now and then.
func (c *cluster) lost(from, to int, _ []byte) {
	m := c.Machine(from)
	m.After(time.Millisecond, func() {
		for _, r := range c.stores[from].replicas {
			for id := range r.group.all() {
				if r.group.machineOf(id) == to && r.store.rand.IntN(4) == 0 {
					r.node.ReportUnreachable(id)
					r.touch()
				}
			}
		}
	})
}

// disturb does what only this tenant can.
func (c *cluster) disturb(f sim.Fault, over bool) {
	s := c.stores[f.Machine]
	switch {
	case f.Kind == sim.SlowApply && over:
		c.slowApply[f.Machine]--
	case f.Kind == sim.SlowApply:
		c.slowApply[f.Machine]++
	case f.Kind == sim.Reconfigure:
		c.askLeader(f) // also at the end: a newcomer may be in sync by then
	case over:
	case f.Kind == sim.Transfer:
		c.askLeader(f)
	case s == nil:
	default:
		s.machine.Do(func() { s.disturb(f) })
	}
}

func (s *store) disturb(f sim.Fault) {
	if len(s.replicas) == 0 {
		return
	}
	r := s.replicas[f.Seed%uint64(len(s.replicas))]
	r.touch()
	if f.Kind == sim.Campaign {
		r.node.Campaign()
		return
	}
	r.flush()
	r.cutLog(1)
}

// askLeader asks a group's leader for what only a leader can do; mostly it
// does, and sometimes it is asked when it leads no more.
func (c *cluster) askLeader(f sim.Fault) {
	g := c.groups[f.Seed%uint64(len(c.groups))]
	machine := c.leader(f.Seed)
	if machine == 0 {
		return
	}
	c.Machine(machine).Do(func() {
		r := c.stores[machine].replicaOf(g)
		if r == nil {
			return
		}
		r.touch()
		if f.Kind == sim.Reconfigure {
			r.reconfigure(rand.New(rand.NewPCG(f.Seed, uint64(c.World.Now()))))
			return
		}
		if to := 1 + f.Seed>>32%uint64(len(g.members)); r.node.TransferLeader(to) == nil {
			c.tally.Counts[sim.Transfers]++
		}
	})
}

// leader is the machine of a group's leader of the latest term.
func (c *cluster) leader(seed uint64) (machine int) {
	term := uint64(0)
	for _, r := range c.groups[seed%uint64(len(c.groups))].running() {
		if r.leads() && r.role.Term > term {
			machine, term = r.store.machine.ID, r.role.Term
		}
	}
	return machine
}

const (
	restLimit = 30 * time.Second
	restLook  = 50 * time.Millisecond
)

// rest heals everything and waits for every group to come to rest.
func (c *cluster) rest() error {
	w := c.World
	c.resting = true
	c.Heal()
	clear(c.slowApply)
	for _, g := range c.groups {
		probe := newClient(g, -1)
		w.After(time.Second, probe.probe)
	}
	var why error
	for until := w.Now() + restLimit; w.Now() < until; {
		if err := w.Run(w.Now() + restLook); err != nil {
			return err
		}
		if why = c.level(); why == nil {
			return nil
		}
	}
	w.Fail("no rest within %v: %v", restLimit, why)
	return w.Err()
}

// probe writes until it is answered.
func (cl *client) probe() {
	cl.do(true, func(res result, leader int) {
		if res == done {
			cl.group.probed = true
			return
		}
		cl.target = leader
		cl.group.cluster.World.After(100*time.Millisecond, cl.probe)
	})
}

// level says what is still missing until everything is at rest.
func (c *cluster) level() error {
	for machine, ops := range c.open {
		if len(ops) > 0 {
			return errors.Errorf("%d operations are open on machine %d", len(ops), machine)
		}
	}
	for _, g := range c.groups {
		if !g.probed {
			return errors.Errorf("group %d answers no write", g.id)
		}
		if err := g.level(); err != nil {
			return errors.WithMessagef(err, "group %d", g.id)
		}
	}
	return nil
}

// level says what a group is missing: one leader, everybody in its configuration
// with all it has, nobody else.
func (g *group) level() error {
	var leader *replica
	for _, r := range g.running() {
		if r.node.Role() != raft.Leader {
			continue
		}
		if leader != nil {
			return errors.Errorf("members %d and %d lead", leader.id, r.id)
		}
		leader = r
	}
	if leader == nil {
		return errors.New("nobody leads")
	}
	if len(leader.voters.Outgoing) > 0 {
		leader.leaveJoint()
		return errors.New("two configurations are in force")
	}
	for id := range g.all() {
		r := g.replica(id)
		switch member := leader.hasMember(id); {
		case !member && r == nil:
		case !member:
			return errors.Errorf("member %d has left and runs", id)
		case r == nil:
			return errors.Errorf("member %d is down", id)
		case r.image.index != leader.log.last() || r.node.Term() != leader.node.Term() || r.log.last() != leader.log.last():
			return errors.Errorf("member %d is at term %d applied %d of %d, the leader %d at term %d, %d",
				id, r.node.Term(), r.image.index, r.log.last(), leader.id, leader.node.Term(), leader.log.last())
		}
	}
	return leader.atRest()
}

func (c *cluster) sayMessage(what string, g *group, m *eraftpb.Message) {
	if c.World.Traced() {
		c.World.Sayf("group %d %s %s", g.id, what, raft.DescribeMessage(m))
	}
}

func (c *cluster) sayReady(r *replica, rd *raft.Ready) {
	if c.World.Traced() {
		c.World.Sayf("group %d member %d %v", r.group.id, r.id, *rd)
	}
}
