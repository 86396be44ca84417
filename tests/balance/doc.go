// Package balance checks with real processes that the scheduler spreads regions, leaders and load,
// repairs and drains stores, follows labels, merges, and runs plans.
//
// The tests do not trust the scheduler's figures. They see placement through its API, know the
// size of each region because they wrote it, and read the load from the stores' own counters.
//
// Those with processes run only when FLOTILLA_BIN names the binary. `make balance` runs them at
// full size, and `make balance-short` runs a small cluster that grows and shrinks.
// `make plans` runs the plans.
package balance
