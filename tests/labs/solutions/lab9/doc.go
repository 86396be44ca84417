// Package lab9 is a store that holds replicas of many regions, each with its own Raft.
//
// The wiring is given: store.go has the workers, router.go the mailboxes, raft_worker.go the calls
// of your functions, and storage.go Raft's view of the log. You write the decisions:
//
//	lab 9a  peer.go, propose.go, apply.go
//	lab 9b  log_gc.go, snapshot.go
//	lab 9c  members.go
//	lab 9d  split.go, heartbeat.go
//
// Package machine, in suites/lab9, describes the disks, the network, the scheduler and the commands.
package lab9
