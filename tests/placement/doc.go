// Package placement scores the scheduler's decisions in a model of a cluster, on a virtual clock.
//
// The product's model, coordinator, checker and schedulers run against stores that are only numbers:
// they obey commands after a delay, copy replicas at a fixed rate, and send heartbeats. The scores
// (balance, copies, time, returns) come from the stores' own state, never from the scheduler's view.
// `make placement` runs TestLargeCluster with 1,000 stores and 1,000,000 regions.
//
// The package has only tests. tests/sim runs the same scheduler beside real stores.
package placement
