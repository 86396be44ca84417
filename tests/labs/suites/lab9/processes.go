package lab9

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/cli"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/host"
	"github.com/flotillakv/flotilla/tests/labs/suites/trial"
	"github.com/flotillakv/flotilla/tests/process"
)

var processSteps = []judge.Step[Solution]{
	{ID: "9e.1", Title: "your stores serve raw keys as real processes", Points: 3, RealTime: true, Check: rawProcesses},
	{ID: "9e.2", Title: "transactions on your stores survive kill -9 and cuts", Points: 2, RealTime: true, Check: transactionalProcesses},
}

// Main runs the tests. In the processes that part 9e starts, it runs my-store or flotilla.
func Main(m *testing.M, s Solution) {
	trial.Main(m, func() {
		if slices.Index(os.Args, "serve") == 1 {
			host.Main(host.Solution{Open: s.Open, NewRaft: s.NewRaft, Transactions: s.Transactions})
		}
		cli.Main(cli.Options{})
	})
}

// startProcesses makes elections quick, regions small, and logs so short that a store that was away
// needs snapshots.
func startProcesses(t *judge.T) *trial.Trial {
	return trial.Start(t, process.ClusterOptions{StoreArgs: func(dataDir, scheduler string, store *process.Role) []string {
		return []string{
			"serve", "-data-dir", dataDir, "-scheduler", scheduler, "-addr", store.Address, "-status-addr", store.Status,
			"-tick", t.Patience(15 * time.Millisecond).String(), "-log-limit", "20", "-split-bytes", "4096", "-no-sync",
		}
	}})
}

func rawProcesses(t *judge.T, _ Solution) {
	c := startProcesses(t)
	c.Await("the write that makes the cluster raw", func(ctx context.Context) error { return c.KV.Put(ctx, []byte("greeting"), nil) })
	c.Flotilla("kv", "put", "greeting", "hello")
	c.Run(trial.RawSplits, append(c.StartClientGo("raw"), c.StartRawClients())...)
	if got := c.Flotilla("kv", "get", "greeting"); got != "hello" {
		t.Fatalf("an acknowledged write must survive every fault: flotilla kv get greeting prints %q, but \"hello\" was put", got)
	}
	c.AwaitConsole(1 + len(trial.RawSplits))
}

func transactionalProcesses(t *judge.T, s Solution) {
	s.Transactions() // at this gap the stores would not panic, but reject all transactions
	c := startProcesses(t)
	c.Run(trial.BankSplits, append(c.StartClientGo("txn"), c.StartBank())...)
}
