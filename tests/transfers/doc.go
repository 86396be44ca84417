// Package transfers checks the list, the limits and the cancellation of transfers with a real
// scheduler and real stores, which run in the test's process.
//
// `make campaign NAME=transfers` also measures how closely the stores keep to a limit of bandwidth,
// and how soon a new limit applies.
package transfers
