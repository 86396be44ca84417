package stores

import (
	"time"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim"
)

// MissedSplits is a life like those of Run, after which one machine is off while the regions split
// and take writes. It returns, and before it has its replicas of the new regions, so many other
// machines fail that every majority needs it. All registers must still take writes, and everything
// that Run checks must hold. missed is the number of replicas that the machine lacked then.
func MissedSplits(run sim.Run) (report sim.Report, missed int) {
	w := sim.NewWorld(run.Seed, run.Line)
	o := drawOptions(w.Rand(forOptions))
	o.drawChecks(w.Rand(forChecks))
	o.machines |= 1 // three or five
	o.replicas, o.apart, o.damaged = o.machines, false, false
	draw := run.Draw(w, o.machines, Faults)
	c := newCluster(w, o, draw.Swarm)
	c.Schedule(draw.Plan)
	err := w.Run(run.Length)
	if err == nil {
		err = c.rest()
	}
	if err == nil {
		missed, err = c.missSplits()
	}
	c.tally.Collect(c.Site)
	return sim.Report{Err: err, Hash: w.Hash(), Events: w.Events(), Plan: draw.Plan, Places: draw.Places,
		Drawn: o.String() + "\n" + draw.Swarm.String(), Tally: c.tally}, missed
}

func (c *cluster) missSplits() (missed int, err error) {
	w, r := c.World, c.World.Rand(forMissedSplits)
	order := r.Perm(len(c.Machines))
	late, failing := c.Machines[order[0]], order[1:1+len(order)/2]

	late.TurnOff()
	for round := range 8 {
		if err := c.writeAll("without one machine"); err != nil {
			return 0, err
		}
		for _, k := range c.scheduler.sorted() {
			if split := c.scheduler.split(k); split != nil && round == 1 {
				c.scheduler.instruct(k, split)
			}
		}
		for _, p := range c.running {
			if p != nil {
				p.machine.Do(p.flush) // so that the logs are compacted
			}
		}
	}

	c.withholds = true
	late.Start()
	if err := w.Run(w.Now() + time.Duration(r.Int64N(int64(5*time.Second)))); err != nil {
		return 0, err
	}
	for _, i := range failing {
		c.Machines[i].TurnOff()
	}
	c.withholds = false
	for _, k := range c.scheduler.sorted() {
		if !c.judge.filled[region.PeerOn(k.region, uint64(late.ID)).GetId()] {
			missed++
		}
	}
	if err := c.writeAll("with the machine that was late"); err != nil {
		return missed, err
	}

	for _, i := range failing {
		c.Machines[i].Start()
	}
	return missed, c.rest()
}
