package lab9

import (
	"bytes"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/sim"
)

// These are the scripts of part 9d.

func checkSplit(t *judge.T, s Solution) {
	c := simulate(t, s, 4, asking).filled()
	victim := c.Follower(low)
	c.change(low, sim.ToLearner, c.NewPeers(c.Stores[3])[0])
	c.CatchUp(low)

	c.Logf("%v will crash soon after it has written the split", victim)
	victim.CrashWhen = func() bool { return len(victim.View().Replicas()) > 2 && t.Rand().IntN(2) == 0 }
	created := c.split(low, "g")
	c.Run(3)
	c.Recover()
	c.write(created, "b", "-c")
	c.write(low, "g", "-h")
	c.split(created, "d")
	c.split(high, "t")
	c.Recover()
}

func checkEpochs(t *judge.T, s Solution) {
	c := simulate(t, s, 3, asking).filled()
	leader, other := c.Leader(low), c.Follower(low).Peer(low)
	submit := func(commands ...machine.Command) {
		for _, command := range commands {
			leader.Submit(command)
		}
		c.CatchUp(low)
	}

	c.Logf("commands are proposed after a split, before it is applied")
	old := []machine.Command{c.Write(low, "a"), c.Write(low, "k"), c.Read(low), c.Split(low, "c"), c.Change(low, sim.ToLearner, other)}
	leader.Submit(c.Split(low, "g"))
	submit(old...)

	c.Logf("the same commands come when the split is applied")
	submit(old...)

	c.Logf("commands have the right epoch and the wrong keys")
	submit(c.Write(low, "h", "a"), c.Write(low, "-n"), c.Split(low, "g"), c.Split(low, "n"), c.Split(low, "b"))

	c.Logf("a split and a write are proposed after a change of members, before it is applied")
	submit(c.Change(low, sim.ToLearner, other), c.Split(low, "j"), c.Write(low, "g"))
	c.Recover()
}

func checkHeartbeats(t *judge.T, s Solution) {
	config := asking
	config.HeartbeatTicks = 20
	c := simulate(t, s, 4, config).filled()
	const intervals = 5
	c.Heartbeats = nil
	c.Run(intervals * config.HeartbeatTicks)
	if n := len(slices.DeleteFunc(c.Heartbeats, func(h machine.Heartbeat) bool { return h.Region.Id != low })); n < intervals-1 || n > intervals+1 {
		c.Leader(low).Failf("an unchanged region is reported every HeartbeatTicks", "region %d was reported %d times in %d such intervals", low, n, intervals)
	}
	c.Elect(low, c.Follower(low))
	c.change(low, sim.ToLearner, c.NewPeers(c.Stores[3])[0])
	c.CatchUp(low)
	c.split(low, "g")
	c.Recover()
}

func checkSizes(t *judge.T, s Solution) {
	c := simulate(t, s, 3, complete).filled()
	c.Run(2 * complete.SplitTicks)
	grow := func(id uint64, sizes ...int) {
		keys := strings.Split(map[uint64]string{low: "abcdefghijklm", high: "nx"}[id], "")
		command := c.Write(id, keys...)
		for i, size := range sizes {
			command.Write[i].Value = bytes.Repeat([]byte("v"), size)
		}
		c.Do(func() machine.Command { return command })
	}
	grow(low, 12, 12, 12, 12, 12)
	c.Logf("one row alone is above the limit")
	grow(high, 1, 2*complete.SplitBytes)
	c.Await("every region above SplitBytes must be split, unless it has only one key", func() bool {
		return !slices.ContainsFunc(c.Regions(), func(id uint64) bool {
			rows, size := 0, 0
			for row := range c.Leader(low).View().Rows(c.Region(id)) {
				rows, size = rows+1, size+len(row.Key)+len(row.Value)
			}
			return rows > 1 && size > complete.SplitBytes
		})
	})

	c.Logf("the only key of region %d gets a second row, in another column family", high)
	secondRow := c.Write(high, "x")
	secondRow.Write[0].CF = engine.Write
	c.Do(func() machine.Command { return secondRow })
	c.Run(2 * complete.SplitTicks)

	c.Logf("a replica is erased while its size check waits for the split worker")
	c.CatchUp(low)
	former := c.Leader(low)
	former.Pause(machine.SplitWorker)
	c.Run(complete.SplitTicks)
	c.Elect(low, c.Follower(low))
	c.change(low, sim.Remove, former.Peer(low))
	c.awaitRemovals()
	c.Recover()
}

func checkOverlaps(t *judge.T, s Solution) {
	c := simulate(t, s, 4, asking).filled()
	// missSplit lets a store get snapshots of the new region first, and then one of the old region.
	missSplit := func(store *sim.Store, key string) {
		c.loseMessages(low, store)
		c.awaitSnapshots(c.split(low, key), 2)
		c.compact(low)
		c.Recover()
	}
	behind := c.Follower(low)
	missSplit(behind, "d")

	c.Logf("%v applies a split, and needs a snapshot of the new region while its log still has the wider one", behind)
	next := c.Split(low, "f")
	c.loseMessages(next.Split.Region, behind)
	c.Do(func() machine.Command { return next })
	c.compact(next.Split.Region)
	c.Drop = nil
	c.Await("a snapshot is accepted when its range is free, and an installed snapshot owns no range", func() bool {
		return behind.Replica(next.Split.Region).Applied.Index > machine.Origin.Index
	})

	newcomer := c.Stores[3]
	newcomer.Pause(machine.Applier)
	c.change(low, sim.ToLearner, c.NewPeers(newcomer)[0])
	c.awaitAccepted(newcomer)
	missSplit(newcomer, "j")
}

func checkLateSplit(t *judge.T, s Solution) {
	c := simulate(t, s, 3, asking).filled()
	// outrun splits low while a store's applier is paused, so that a message creates the new peer.
	outrun := func(key string) (slow *sim.Store, created uint64) {
		slow = c.Follower(low)
		slow.Pause(machine.Applier)
		created = c.split(low, key)
		c.awaitSnapshots(created, 1)
		return slow, created
	}

	c.Logf("a peer takes part in an election before its store has applied the split")
	outrun("d")
	c.Recover()

	c.Logf("a peer is replaced by a later one before its store has applied the split")
	slow, created := outrun("j")
	successor := c.NewPeers(slow)[0]
	c.change(created, sim.Remove, slow.Peer(created))
	c.change(created, sim.ToLearner, successor)
	c.Await("a message to a later peer must replace the removed one", func() bool { return slow.Replica(created).PeerID == successor.Id })
	c.Recover()

	c.Logf("the same happens again, but a crash leaves only the tombstone")
	slow, created = outrun("l")
	slow.CrashWhen = func() bool { return slow.Replica(created).Tombstone && slow.Log(created).HardState.Term == 0 }
	c.change(created, sim.Remove, slow.Peer(created))
	c.change(created, sim.ToLearner, c.NewPeers(slow)[0])
	c.Await("a message to a later peer must destroy the removed one, with its log", func() bool { return !slow.Up() })
	slow.Isolate()
	slow.Start()
	c.Run(3)
	c.Recover()
}
