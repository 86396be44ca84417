package lab3

import (
	"time"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/stores"
)

// calmStores runs stores on machines that do not fail. The network still loses some messages.
func calmStores(t *judge.T, s Solution) {
	simulate(t, s, stores.Replication, sim.Run{Length: 5 * time.Second, Keep: []int{}})
}

func faultyStores(scope stores.Scope) func(*judge.T, Solution) {
	return func(t *judge.T, s Solution) { simulate(t, s, scope, sim.Run{Length: 15 * time.Second}) }
}

// simulate runs the product's stores on virtual time. The comment of package stores lists the
// invariants.
func simulate(t *judge.T, s Solution, scope stores.Scope, run sim.Run) {
	run.Seed, run.Line = t.Seed(), t
	if t.Timeline() != nil {
		run.Observer = observer{t.Timeline(), map[int]bool{}}
	}
	report := stores.RunOn(required(s.NewRaft), scope, run)
	if report.Err != nil {
		t.Timeline().Blame(namedMachine.FindString(report.Err.Error()))
		t.Fatalf("the stores on your Raft broke an invariant %v\n%s", report.Err, legend)
	}
	t.Logf("this run had %v", &report.Tally)
}

const legend = `An entry is written term/index. "No rest" means that all faults were over, and yet some region did not get one leader,
accept a write and have equal replicas. The comment of peer.Raft lists what a store needs from Raft.`
