package main

import (
	"github.com/flotillakv/flotilla/tests/labs/solutions/lab9"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/host"
)

func main() {
	host.Main(host.Solution{Open: lab9.Open, NewRaft: lab9.NewRaft, Transactions: lab9.Transactions})
}
