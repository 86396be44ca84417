// Package lab3 grades lab 3: the rules of a region, membership in Raft, and the Raft of lab 2
// inside the product's stores.
//
// Start with Solution in solution.go, then read steps.go. request.go, peers.go and split.go check
// the rules, membership.go scripts small Raft groups, stores.go simulates whole stores, and
// cluster.go runs real processes with package trial.
package lab3
