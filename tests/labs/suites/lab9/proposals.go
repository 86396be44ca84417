package lab9

import (
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/sim"
)

// These are the scripts of part 9a. They only bring situations about: package sim checks the rules.

func withoutAppliers(t *judge.T, s Solution) script {
	c := simulate(t, s, 3, machine.Config{})
	for _, store := range c.Stores {
		store.Pause(machine.Applier)
	}
	return c
}

func checkReadys(t *judge.T, s Solution) {
	c := withoutAppliers(t, s)
	c.Leader(high)
	c.Leader(low).Isolate()
	c.Leader(low)
	c.Run(sim.ElectionTicks)
}

func checkProposals(t *judge.T, s Solution) {
	c := withoutAppliers(t, s)
	c.Stores[0].Submit(c.Write(low, "a"))
	leader := c.Leader(low)
	leader.Submit(c.Write(low, "a"))
	leader.Submit(c.Read(low))
	for term := range uint64(3) {
		bound := c.Write(low, "b")
		bound.Term = leader.Status(low).Term - 1 + term
		leader.Submit(bound)
		c.Follower(low).Submit(bound)
	}
	c.Run(3)
	c.Logf("Raft rejects the next proposal")
	leader.RejectProposals = true
	leader.Submit(c.Write(low, "c"))
	c.Run(3)
}

func checkApplier(t *judge.T, s Solution) {
	c := simulate(t, s, 3, machine.Config{}).filled()
	leader := c.Leader(low)
	leader.Pause(machine.Applier)
	for _, keys := range [][]string{{"a", "b"}, {"-a"}, {"b", "-c"}} {
		leader.Submit(c.Write(low, keys...))
		leader.Submit(c.Read(low))
	}
	c.Run(3)
	c.Recover()
	if leader.Syncs > 0 {
		leader.Failf("reads and writes do not wait for Engine.Sync, because the log makes them durable", "the engine was synced %d times", leader.Syncs)
	}
}

func checkDeposedLeader(t *judge.T, s Solution) {
	c := simulate(t, s, 3, machine.Config{}).filled()
	proposeMany := func(leader *sim.Store) {
		for range 4 {
			leader.Submit(c.Write(low, "a"))
			leader.Submit(c.Read(low))
		}
		c.Settle()
	}

	c.Logf("a leader's entries reach nobody, and fewer entries replace them")
	old := c.Leader(low)
	old.Isolate()
	proposeMany(old)
	c.write(low, "b")
	c.Recover()

	c.Logf("a leader's entries reach the others, and the next leader commits them")
	old = c.Leader(low)
	c.loseAnswersTo(old)
	proposeMany(old)
	old.Isolate()
	c.write(low, "b")
	c.Recover()

	c.Logf("a leader loses its entries, leads again, and proposes at the same indexes")
	old = c.Leader(low)
	old.Pause(machine.Applier)
	old.Isolate()
	proposeMany(old)
	c.Leader(low)
	old.Reconnect()
	c.Await("the deposed leader must get the new leader's log", func() bool {
		return c.Leader(low).Log(low).LastIndex() == old.Status(low).Committed
	})
	c.Elect(low, old)
	proposeMany(old)
	c.Recover()
}

func checkRestarts(t *judge.T, s Solution) {
	c := simulate(t, s, 3, machine.Config{}).filled()
	for _, store := range c.Stores {
		store.Flush()
		c.write(low, "a", "-b")
		c.write(low, "-a", "b")
		store.Pause(machine.Applier)
		c.Leader(low).Submit(c.Write(low, "c"))
		c.Run(3)
		store.Restart()
	}
	c.write(high, "y")
	for _, store := range c.Stores {
		store.Crash()
	}
	c.Recover()
}
