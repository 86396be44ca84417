package lab9

import (
	"testing"

	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab9"
)

var solution = suite.Solution{Open: Open, NewRaft: NewRaft, Transactions: Transactions}

func TestMain(m *testing.M) { suite.Main(m, solution) }

func TestSteps(t *testing.T) { suite.Suite.Test(t, solution) }
