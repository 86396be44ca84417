// Package placement scores the scheduler's decisions in a model of a cluster, on a virtual clock.
//
// The product's model, coordinator, checker and schedulers run against stores that are only numbers:
// they obey commands after a delay, copy replicas at a fixed rate, and send heartbeats. The scores
// (balance, copies, time, returns) come from the stores' own state, never from the scheduler's view.
// `make campaign NAME=placement` runs TestLargeCluster with 1,000 stores and 1,000,000 regions in
// three zones. It includes a plan with 70 changes of stores. A store receives 100 MiB a second.
// Balance is the distance of the farthest store from the mean, for bytes within its zone.
//
// Lab 4 of the course runs a student's schedulers in the same World. tests/sim runs the product's
// beside real stores.
package placement
