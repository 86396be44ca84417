package lab3

import (
	"fmt"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/cli"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/trial"
	"github.com/flotillakv/flotilla/tests/process"
)

// Main runs the tests. In the processes that step 3c.4 starts, it runs flotilla on newRaft.
func Main(m *testing.M, newRaft peer.NewRaft) {
	trial.Main(m, func() { cli.Main(cli.Options{NewRaft: required(newRaft)}) })
}

// storeConfig makes elections quick, and logs so short that a store that was away needs snapshots.
const storeConfig = `raft-base-tick-interval = "%v"
raft-store-max-leader-lease = "0s"
raft-log-gc-tick-interval = "200ms"
raft-log-gc-threshold = 10
raft-log-gc-count-limit = 20
raft-log-flush-size = "1KiB"
raft-log-flush-interval = "300ms"
pd-heartbeat-tick-interval = "200ms"
pd-store-heartbeat-tick-interval = "1s"`

func checkCluster(t *judge.T, _ Solution) {
	c := trial.Start(t, process.ClusterOptions{RaftStore: fmt.Sprintf(storeConfig, t.Patience(30*time.Millisecond))})
	c.Run(trial.RawSplits, c.StartRawClients())
}
