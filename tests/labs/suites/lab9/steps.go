package lab9

import (
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/sim"
)

// simulatedSteps are those of parts 9a to 9d.
var simulatedSteps = []judge.Step[Solution]{
	{ID: "9a.1", Title: "a peer persists and sends its Readys", Points: 1, Runs: 5, Check: checkReadys},
	{ID: "9a.2", Title: "a leader proposes, and other peers redirect", Points: 1, Runs: 5, Check: checkProposals},
	{ID: "9a.3", Title: "the applier writes, and the peer answers", Points: 2, Runs: 5, Check: checkApplier},
	{ID: "9a.4", Title: "a deposed leader answers truthfully", Points: 2, Runs: 5, Check: checkDeposedLeader},
	{ID: "9a.5", Title: "a store restarts from its disks", Points: 1, Runs: 5, Check: checkRestarts},
	{ID: "9a.6", Title: "stores serve under random faults", Points: 2, Runs: 10, Check: randomly(3, machine.Config{}, sim.Orders{})},

	{ID: "9b.1", Title: "logs are compacted", Points: 1, Runs: 5, Check: checkCompaction},
	{ID: "9b.2", Title: "a leader builds and sends a snapshot", Points: 2, Runs: 5, Check: checkSending},
	{ID: "9b.3", Title: "a follower installs a snapshot", Points: 2, Runs: 5, Check: checkInstalling},
	{ID: "9b.4", Title: "a snapshot survives a crash", Points: 1, Runs: 5, Check: checkInterruptedSnapshot},
	{ID: "9b.5", Title: "the log waits for a slow snapshot", Points: 1, Runs: 5, Check: checkSlowSnapshot},
	{ID: "9b.6", Title: "stores compact under random faults", Points: 1, Runs: 10, Check: randomly(3, compacting, sim.Orders{})},

	{ID: "9c.1", Title: "a change reaches the descriptor and Raft", Points: 1, Runs: 5, Check: checkChanges},
	{ID: "9c.2", Title: "a message creates a peer", Points: 1, Runs: 5, Check: checkNewPeers},
	{ID: "9c.3", Title: "a removed peer is destroyed", Points: 2, Runs: 5, Check: checkRemoval},
	{ID: "9c.4", Title: "a peer that has missed its removal goes, too", Points: 2, Runs: 5, Check: checkMissedRemoval},
	{ID: "9c.5", Title: "a store transfers leadership", Points: 1, Runs: 5, Check: checkTransfer},
	{ID: "9c.6", Title: "replicas move under random faults", Points: 2, Runs: 10, Check: randomly(5, asking, sim.Orders{Changes: true})},

	{ID: "9d.1", Title: "a region splits", Points: 1, Runs: 5, Check: checkSplit},
	{ID: "9d.2", Title: "the epoch is checked at propose and at apply", Points: 2, Runs: 5, Check: checkEpochs},
	{ID: "9d.3", Title: "a leader reports to the scheduler", Points: 1, Runs: 5, Check: checkHeartbeats},
	{ID: "9d.4", Title: "a large region asks for a split", Points: 1, Runs: 5, Check: checkSizes},
	{ID: "9d.5", Title: "a snapshot waits until its range is free", Points: 1, Runs: 5, Check: checkOverlaps},
	{ID: "9d.6", Title: "messages may outrun a split", Points: 1, Runs: 5, Check: checkLateSplit},
	{ID: "9d.7", Title: "regions split and move under random faults", Points: 2, Runs: 10, Check: randomly(5, complete, sim.Orders{Changes: true, Splits: true})},
}

const logLimit = 8

// Each step turns on only the work that the student has reached.
var (
	compacting = machine.Config{LogLimit: logLimit}
	asking     = machine.Config{LogLimit: logLimit, LookupTicks: 15}
	complete   = machine.Config{LogLimit: logLimit, LookupTicks: 15, HeartbeatTicks: 20, SplitTicks: 10, SplitBytes: 32}
)

func randomly(stores int, config machine.Config, orders sim.Orders) func(*judge.T, Solution) {
	return func(t *judge.T, s Solution) {
		c := simulate(t, s, stores, config)
		c.RunRandomly(400, orders)
		c.Recover()
		c.awaitRemovals()
	}
}
