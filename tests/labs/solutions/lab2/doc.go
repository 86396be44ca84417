// Package lab2 is a plain Raft: the paper's, behind the interface that a store drives.
//
// node.go, ready.go and log.go are mostly given; read them first. election.go is lab 2a,
// replication.go lab 2b, restart.go lab 2c, snapshot.go lab 2d, transfer.go lab 2e and
// membership.go lab 3b.
package lab2
