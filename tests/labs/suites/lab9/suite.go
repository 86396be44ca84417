package lab9

import (
	"slices"

	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/host"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// Solution is what lab 9 grades.
type Solution struct {
	Open    machine.Open
	NewRaft peer.NewRaft // the student's or the product's

	Transactions func() host.Transactions
}

// Suite holds the steps of lab 9.
var Suite = judge.Suite[Solution]{
	Name:    "lab9",
	Product: []string{"raftstore", "raftstore/apply", "raftstore/peer.New"},
	Steps:   slices.Concat(simulatedSteps, processSteps),
}
