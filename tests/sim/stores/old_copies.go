package stores

import (
	"maps"
	"slices"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// OldCopies is a life like those of Run, behind which two of three machines get back the
// disks that they had a while ago, and go on without what they have acknowledged since.
// The third comes later, and had all of it. What of its replicas is not those of the others
// must be kept, with every row; kept says how many were.
//
// Nothing that Run holds a cluster against is true from there on, but that replicas in
// service hold the same.
func OldCopies(run sim.Run) (report sim.Report, kept int) {
	w := sim.NewWorld(run.Seed, run.Line)
	o := drawOptions(w.Rand(forOptions))
	o.drawChecks(w.Rand(forChecks))
	o.machines, o.replicas, o.apart, o.damaged = 3, 3, false, false
	o.config.LogGCMaxEntries = 10_000 // behind a snapshot nobody could tell
	o.config.HibernateAfter = quantity.Second
	o.config.RegionSplitKeys, o.config.RegionMaxKeys = 1<<30, 1<<31 // a scheduler does not believe in a region's earlier shape
	draw := run.Draw(w, o.machines, Faults)
	c := newCluster(w, o, draw.Swarm)
	c.Schedule(draw.Plan)
	err := w.Run(run.Length)
	if err == nil {
		err = c.rest()
	}
	if err == nil {
		kept, err = c.goBack()
	}
	c.tally.Collect(c.Site)
	return sim.Report{Err: err, Hash: w.Hash(), Events: w.Events(), Plan: draw.Plan, Places: draw.Places,
		Drawn: o.String() + "\n" + draw.Swarm.String(), Tally: c.tally}, kept
}

// oldCopy is what a machine had on its disks.
type oldCopy struct {
	disk   *disk.Disk
	engine *memdb.Engine
}

func (c *cluster) goBack() (kept int, err error) {
	spared := c.Machine(1 + c.World.Rand(forOldCopies).IntN(3))
	if err := c.idle(); err != nil {
		return 0, err
	}
	copies := map[*sim.Machine]oldCopy{}
	for _, m := range c.Machines {
		if m != spared {
			m.TurnOff()
			was := c.engines[m.ID]
			c.engines[m.ID] = was.Crash(nil)
			copies[m] = oldCopy{m.Disk.Clone(), was.Crash(nil)}
			m.Start()
		}
	}
	if err := c.writeAll("before"); err != nil {
		return 0, err
	}
	if err := c.await("no rest", c.level); err != nil {
		return 0, err
	}
	if err := c.idle(); err != nil {
		return 0, err
	}
	had := c.values(spared.ID)

	for _, m := range c.Machines {
		m.TurnOff()
	}
	c.judge.silent, c.later = true, 10*365*24*time.Hour // terms of a later time are later terms
	for _, m := range c.Machines {
		if m != spared {
			m.Disk, c.engines[m.ID] = copies[m].disk, copies[m].engine
			m.Start()
		}
	}
	if err := c.writeAll("without"); err != nil {
		return 0, err
	}
	spared.Start()
	err = c.await("the fork is not found", func() error {
		kept = 0
		for _, r := range c.running[spared.ID].store.Regions() {
			if first, end := registersIn(r); first == end {
				continue // nobody has written to it
			}
			if !c.isKept(r.Id) {
				return errors.Errorf("region %d", r.Id)
			}
			kept++
		}
		return nil
	})
	if err == nil {
		err = c.World.Run(c.World.Now() + 10*time.Second) // its replicas are removed meanwhile
	}
	if now := c.values(spared.ID); err == nil && !maps.Equal(now, had) {
		c.World.Fail("machine %d had %v, and has %v", spared.ID, had, now)
	}
	return kept, c.World.Err()
}

// isKept reports whether a machine keeps its replica of a region: that which was spared or,
// should that lead, the others.
func (c *cluster) isKept(id uint64) bool {
	return slices.ContainsFunc(c.running[1:], func(p *process) bool {
		s, ok := p.regionStatus(id)
		return ok && s.Kept
	})
}

// idle waits until all regions sleep: from then on every replica knows permanently what is
// committed.
func (c *cluster) idle() error { return c.World.Run(c.World.Now() + 20*time.Second) }

// writeAll writes to every register.
func (c *cluster) writeAll(when string) error {
	p := &prober{client: newClient(c, 1<<32+c.ops)}
	c.World.After(0, p.next)
	return c.await(when+": not all registers take a write", func() error {
		if p.register < registers {
			return errors.Errorf("register %d", p.register)
		}
		return nil
	})
}

// values are the registers as a machine's engine has them.
func (c *cluster) values(machine int) map[int]string {
	values := map[int]string{}
	view := c.engines[machine].Snapshot()
	defer view.Close()
	for register := range registers {
		value, _, err := view.Get(engine.Raw, keyOf(register))
		if err != nil {
			c.World.Fail("machine %d: %v", machine, err)
		}
		values[register] = string(value)
	}
	return values
}
