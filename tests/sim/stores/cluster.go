package stores

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/tests/frames"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/members"
)

// Purposes of random streams.
const (
	forOptions = sim.TenantPurpose + iota
	forProcess
	forLog
	forStore
	forClient
	forPhase
	forRegions
	forScheduler
	forOperators
	forJudge
	forChecks
	forDamage
	forSickness
	forOldCopies
	forTransactions
	forScheduled
	forMissedSplits
)

// cluster is a run under way.
type cluster struct {
	*sim.Site
	options   options
	initial   []*metapb.Region // as they are from the beginning
	founded   []bool           // by machine: it has been given its part of them
	running   []*process       // by machine; nil while it is down
	engines   []*memdb.Engine  // by machine; each is crashed into the next
	open      [][]*op          // by machine
	ops       uint64
	judge     *judge
	scheduler *scheduler
	txns      *transactions // nil: the clients use registers
	scheduled *scheduled    // nil: the model scheduler decides
	tally     sim.Tally
	quiet     bool
	general   bool // as in sim.Run

	sick    map[uint64]bool   // by peer: it is quarantined
	forgets map[uint64]uint64 // by machine: the region whose log has lost its end at the next start

	overlapped map[uint64]bool // by peer: another region on its machine has blocked a snapshot for it

	withholds bool // no peer gets its first snapshot

	resting bool
	later   time.Duration // than machines believe by themselves
	planted engine.Op     // the row from nowhere; without a key there is none
}

// Faults that mean something here.
var Faults = []sim.Kind{sim.PowerCut, sim.KillProcess, sim.PowerAtEffect, sim.KillAtEffect, sim.PowerAtChange,
	sim.Pause, sim.SlowDisk, sim.StuckDisk, sim.Skew, sim.LateTicks, sim.Isolate, sim.CutOneWay, sim.CutPair, sim.Split, sim.Clog,
	sim.Storm, sim.SlowApply, sim.Compact}

// Enough reports whether a run counts as one: besides what every tenant needs, a
// store must have died.
func Enough(t *sim.Tally) bool {
	return t.Enough() && t.Faults[sim.PowerCut]+t.Faults[sim.KillProcess]+t.Faults[sim.PowerAtEffect]+
		t.Faults[sim.KillAtEffect]+t.Faults[sim.PowerAtChange] > 0
}

// Run is the tenant.
func Run(run sim.Run) sim.Report { return RunOn(nil, Everything, run) }

func drawAll(w *sim.World) options {
	o := drawOptions(w.Rand(forOptions))
	o.drawChecks(w.Rand(forChecks))
	o.drawSickness(w.Rand(forSickness))
	return o
}

// play runs a cluster under the faults of a run, and lets it come to rest.
func play(run sim.Run, w *sim.World, o options) sim.Report {
	faults := Faults
	if o.scheduled != nil {
		faults = ScheduledFaults
	}
	draw := run.Draw(w, o.machines, faults)
	for i := 0; o.briefFaults && i < len(draw.Plan); i++ {
		draw.Plan[i].For /= 4
	}
	c := newCluster(w, o, draw.Swarm)
	c.general = run.General
	if o.scheduled != nil {
		c.scheduled = newScheduled(c, run.Length)
		defer c.scheduled.group.End()
	}
	if c.txns != nil {
		defer c.txns.end()
	}
	w.Sayf("%v; %v", o, draw.Swarm)
	scheduled := 0
	runUntil := func(end time.Duration) error {
		for ; scheduled < len(draw.Plan) && draw.Plan[scheduled].At <= end; scheduled++ {
			c.Schedule(draw.Plan[scheduled : scheduled+1])
		}
		return w.Run(end)
	}

	err := runUntil(run.Length)
	for err == nil && w.Now() < run.Length+run.Overtime && !c.txns.busyEnough() {
		err = runUntil(w.Now() + time.Second)
	}
	if err == nil {
		err = c.rest()
	}
	c.tally.Collect(c.Site)
	return sim.Report{Err: err, Hash: w.Hash(), Events: w.Events(), Plan: draw.Plan[:scheduled], Places: draw.Places[:scheduled],
		Drawn: o.String() + "\n" + draw.Swarm.String(), Tally: c.tally}
}

func newCluster(w *sim.World, o options, swarm sim.Swarm) *cluster {
	c := &cluster{
		Site: sim.NewSite(w, o.machines, o.config.TickInterval.Std(), swarm), options: o,
		founded: make([]bool, o.machines+1),
		running: make([]*process, o.machines+1), engines: make([]*memdb.Engine, o.machines+1),
		open: make([][]*op, o.machines+1), sick: map[uint64]bool{}, overlapped: map[uint64]bool{}, forgets: map[uint64]uint64{},
	}
	c.judge = newJudge(c)
	c.scheduler = newScheduler(c)
	c.initial = c.drawRegions(w.Rand(forRegions))
	c.Network.Deliver = c.deliver
	c.Network.Lost = c.lost
	c.Disturb = c.disturb
	c.Site.Leader = c.leader
	for _, m := range c.Machines {
		c.engines[m.ID] = memdb.New(memdb.Options{FlushBytes: o.flushBytes})
		m.Boot = c.boot
		w.After(time.Duration(m.ID)*time.Millisecond, m.Start)
	}
	if o.txn != nil {
		c.txns = newTransactions(c, swarm.Weather)
	} else {
		for number := range o.clients {
			newClient(c, uint64(number)).pause()
		}
	}
	if o.phase > 0 {
		c.nextPhase(w.Rand(forPhase))
	}
	if o.scheduled == nil {
		c.scheduler.begin()
	}
	c.check(w.Rand(forChecks, 1))
	c.fallIll(w.Rand(forSickness, 1))
	return c
}

// drawRegions makes the regions that there are from the beginning, on the same
// machines or each on its own.
func (c *cluster) drawRegions(r *rand.Rand) (regions []*metapb.Region) {
	starts := divide(c.options.regions)
	if c.options.hasKeyspaces() {
		starts = append(starts, []byte(quietBound))
		slices.SortFunc(starts, bytes.Compare)
	}
	for i := range starts {
		starts[i] = c.bound(starts[i])
	}
	machines := c.options.machines
	if c.options.scheduled != nil {
		machines = c.options.scheduled.founders
	}
	places := r.Perm(machines)
	for i, start := range starts {
		g := &metapb.Region{Id: uint64(1 + i), StartKey: start, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
		if i+1 < len(starts) {
			g.EndKey = starts[i+1]
		}
		if c.options.apart {
			places = r.Perm(machines)
		}
		for n, place := range places[:c.options.replicas] {
			g.Peers = append(g.Peers, &metapb.Peer{Id: uint64(101 + 10*i + n), StoreId: uint64(1 + place)})
		}
		regions = append(regions, g)
	}
	return regions
}

func (c *cluster) nextPhase(r *rand.Rand) {
	c.World.After(time.Duration(r.Int64N(int64(2*c.options.phase))), func() {
		c.quiet = !c.quiet
		c.nextPhase(r)
	})
}

func (c *cluster) crashEngine(machine int, r *rand.Rand) {
	c.engines[machine] = c.engines[machine].Crash(r)
}

// leader is a machine that leads a region, 0 if none does.
func (c *cluster) leader(seed uint64) (machine int) {
	var leaders []int
	for _, p := range c.running {
		if p == nil {
			continue
		}
		for _, s := range p.store.Status().Regions {
			if s.Leads {
				leaders = append(leaders, p.machine.ID)
			}
		}
	}
	if len(leaders) == 0 {
		return 0
	}
	return leaders[seed%uint64(len(leaders))]
}

func (c *cluster) deliver(_, to int, data []byte) {
	c.Machine(to).Do(func() {
		m := new(raft_serverpb.RaftMessage)
		if err := m.Unmarshal(data); err != nil {
			c.World.Fail("a message to machine %d: %v", to, err)
			return
		}
		c.sayMessage("takes", m)
		p := c.running[to]
		if err := frames.Deliver(p.store, m, !c.general); err != nil { // lost
			c.World.Sayf("machine %d refuses it: %v", to, err)
		}
		p.wake()
	})
}

// lost: the sender sees that the connection is broken, now and then.
func (c *cluster) lost(from, to int, _ []byte) {
	m := c.Machine(from)
	m.After(time.Millisecond, func() {
		if p := c.running[from]; p.rand.IntN(4) == 0 {
			p.store.ReportUnreachable(uint64(to))
			p.wake()
		}
	})
}

func (c *cluster) disturb(f sim.Fault, over bool) {
	if slices.Contains(members.Faults, f.Kind) && !over {
		c.scheduled.group.Disturb(f)
	}
	p := c.running[f.Machine]
	if p == nil {
		return
	}
	switch {
	case f.Kind == sim.Compact && !over:
		p.machine.Do(p.flush) // the log goes with it
	case f.Kind == sim.SlowApply && !over:
		p.slow++
	case f.Kind == sim.SlowApply && p.slow > 0:
		p.slow--
	}
}

func (c *cluster) sayMessage(what string, m *raft_serverpb.RaftMessage) {
	if c.World.Traced() && m.GetMessage() != nil && m.RegionId != 0 { // region 0 is the stores' heartbeats to each other
		c.World.Sayf("region %d: %s %s", m.RegionId, what, raft.DescribeMessage(m.GetMessage()))
	}
}
