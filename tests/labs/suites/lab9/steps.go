package lab9

import "github.com/flotillakv/flotilla/tests/labs/judge"

var simulatedSteps = []judge.Step[Solution]{}
