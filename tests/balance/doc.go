// Package balance checks with real processes that the scheduler spreads regions, leaders and load,
// repairs and drains stores, follows labels, merges, and runs plans.
//
// The tests do not trust the scheduler's figures. They see placement through its API, know the
// size of each region because they wrote it, and read the load from the stores' own counters.
//
// Those with processes run only when FLOTILLA_BIN names the binary. `make campaign NAME=balance`
// runs them at full size, and `make campaign NAME=balance-short` runs a small cluster that grows and
// shrinks. `make campaign NAME=plans` runs the plans.
package balance
