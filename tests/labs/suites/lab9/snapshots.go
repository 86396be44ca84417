package lab9

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/sim"
)

// These are the scripts of part 9b.

func checkCompaction(t *judge.T, s Solution) {
	c := simulate(t, s, 3, compacting).filled()
	slow := c.Follower(low)
	slow.Pause(machine.Applier)
	for range 3 * logLimit {
		c.write(low, "a")
		c.Run(1)
	}
	slow.Resume(machine.Applier)
	c.CatchUp(low)
	c.Run(2)
	for _, store := range c.Stores {
		if n := len(store.Log(low).Entries); n > logLimit {
			store.Failf("every peer compacts a log with more than LogLimit applied entries", "region %d has %d, and the limit is %d", low, n, logLimit)
		}
		if log := store.Log(high); log.Base != machine.Origin && log.LastIndex() <= machine.Origin.Index+logLimit {
			store.Failf("a log within LogLimit stays, for followers that are a little behind", "region %d is compacted up to %d", high, log.Base.Index)
		}
	}
	c.Follower(low).Restart()
	c.Recover()
}

// checkSending lets no snapshot arrive, because the student cannot install one yet.
func checkSending(t *judge.T, s Solution) {
	c := simulate(t, s, 3, compacting).filled()
	c.Logf("the network loses all snapshots")
	c.Drop = func(m *machine.Message) bool { return m.Raft.MsgType == eraftpb.MessageType_MsgSnapshot }
	leader := c.Leader(low)
	leader.Pause(machine.SnapshotWorker)
	behind := c.leaveBehind()
	behind.Start()
	c.Run(2 * sim.ElectionTicks)
	if len(c.Snapshots) > 0 {
		leader.Failf("snapshots are built by the snapshot worker, so that the raft worker never waits for one", "one is sent while that worker is paused")
	}

	c.Logf("the snapshot is built, and grows old before the follower asks again")
	behind.Crash()
	leader.Pause(machine.Applier)
	for range 2 * logLimit {
		leader.Submit(c.Write(low, "c"))
	}
	c.Run(2)
	leader.Resume(machine.SnapshotWorker)
	c.Settle()
	if n := leader.Tasks[machine.SnapshotWorker]; n > 2 {
		leader.Failf("a peer has one snapshot built at a time", "the snapshot worker had %d tasks waiting", n)
	}
	leader.Resume(machine.Applier)
	c.Run(3)

	c.Logf("the next snapshots are built while the engine is behind the log")
	leader.Pause(machine.Applier)
	leader.Submit(c.Write(low, "d"))
	behind.Start()
	c.awaitSnapshots(low, 3)
}

func checkInstalling(t *judge.T, s Solution) {
	c := simulate(t, s, 3, compacting).filled()
	behind := c.leaveBehind()
	behind.Start()
	behind.Pause(machine.Applier)
	c.awaitAccepted(behind)
	c.write(low, "d")
	c.Run(3)
	c.Recover()

	c.Logf("a snapshot covers some proposals of a deposed leader, of which only the first is committed")
	old := c.Leader(low)
	c.loseAnswersTo(old)
	old.Submit(c.Write(low, "f"))
	c.Settle()
	old.Isolate()
	for range 3 * logLimit {
		old.Submit(c.Write(low, "g"))
	}
	c.compact(low)
	c.Recover()

	c.Logf("a snapshot has a smaller range than the replica that it replaces")
	c.ShrinkWithout(c.Follower(low), low, "e")
	c.Recover()
}

func checkInterruptedSnapshot(t *judge.T, s Solution) {
	c := simulate(t, s, 3, compacting).filled()
	behind := c.leaveBehind()
	behind.Start()
	behind.Pause(machine.Applier)
	c.awaitAccepted(behind)
	behind.Restart()
	c.write(low, "d")
	c.CatchUp(low)

	c.Logf("the log still has the snapshot, and the engine is beyond it")
	behind.Flush()
	behind.Restart()
	c.Recover()
}

func checkSlowSnapshot(t *judge.T, s Solution) {
	c := simulate(t, s, 3, compacting).filled()
	behind := c.leaveBehind()
	c.Logf("the next snapshot takes long to arrive")
	c.HoldSnapshots = true
	behind.Start()
	c.awaitSnapshots(low, 1)
	leader, index := c.Leader(low), c.Snapshots[len(c.Snapshots)-1].Raft.Snapshot.Metadata.Index
	for range 2 * logLimit {
		c.write(low, "d")
		c.Run(1)
		if base := leader.Log(low).Base.Index; base > index {
			leader.Failf("a leader keeps the entries after a snapshot that is on its way, or the follower needs the next one at once",
				"the snapshot is at index %d, and the log is compacted up to %d", index, base)
		}
	}
	c.Recover()
	c.compact(low)
}
