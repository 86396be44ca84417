package lab2

import (
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// Suite holds the steps of lab 2.
var Suite = judge.Suite[peer.NewRaft]{
	Name:    "lab2",
	Product: []string{"raft.New", "raft/rafttest"},
	Steps: []judge.Step[peer.NewRaft]{
		{ID: "2a.1", Title: "a node follows the leader of the latest term", Points: 1, Runs: 5, Check: follows},
		{ID: "2a.2", Title: "a node votes once in a term, for an up-to-date log", Points: 1, Runs: 5, Check: votes},
		{ID: "2a.3", Title: "a node campaigns after a random time-out", Points: 1, Runs: 10, Check: campaigns},
		{ID: "2a.4", Title: "a majority of votes makes a leader", Points: 2, Runs: 10, Check: wins},
		{ID: "2a.5", Title: "a group elects its leaders on a bad network", Points: 2, Runs: 40, Check: elects},

		{ID: "2b.1", Title: "a follower appends, and drops a conflicting tail", Points: 2, Runs: 5, Check: appends},
		{ID: "2b.2", Title: "a leader replicates and commits", Points: 2, Runs: 10, Check: replicates},
		{ID: "2b.3", Title: "a leader repairs the logs of its followers", Points: 1, Runs: 10, Check: repairs},
		{ID: "2b.4", Title: "a new leader commits safely", Points: 1, Runs: 10, Check: changesLeaders},
		{ID: "2b.5", Title: "a group agrees on its log on a bad network", Points: 1, Runs: 40, Check: agrees},

		{ID: "2c.1", Title: "a node restarts from its disk", Points: 1, Runs: 10, Check: restarts},
		{ID: "2c.2", Title: "promises wait for the disk", Points: 2, Runs: 10, Check: waitsForDisk},
		{ID: "2c.3", Title: "entries are replaced during a sync", Points: 1, Runs: 5, Check: replacesDuringSync},
		{ID: "2c.4", Title: "a group survives crashes and slow disks", Points: 2, Runs: 60, Check: survivesCrashes},

		{ID: "2d.1", Title: "a node compacts its log", Points: 1, Runs: 10, Check: compacts},
		{ID: "2d.2", Title: "a follower installs a snapshot", Points: 1, Runs: 5, Check: installs},
		{ID: "2d.3", Title: "a leader sends a snapshot", Points: 1, Runs: 10, Check: sendsSnapshots},
		{ID: "2d.4", Title: "a group survives everything at once", Points: 2, Runs: 60, Check: survivesAll},

		{ID: "2e.1", Title: "a leader passes its leadership to another voter", Points: 2, Runs: 10, Check: transfers},
		{ID: "2e.2", Title: "a transfer waits for a target that lags", Points: 1, Runs: 10, Check: waitsForTarget},
		{ID: "2e.3", Title: "a leader gives up a transfer, and survives faults", Points: 1, Runs: 20, Check: givesUp},
	},
}
