// Package closedtime lets every replica of a region serve transactional reads.
//
// A region is closed at time T and index I if every transaction that commits there at or before T
// has its version or its lock in the log up to I. A replica that has applied I serves reads up to T,
// and reports locks as its leader would. docs/adr/0040-closed-time.md has the reasons.
//
// Each store has one Keeper, which has three jobs:
//
//   - It closes the regions that the store leads, all in one round, when a store asks (round.go).
//   - While clients want closed times, it pulls them from the stores that lead its replicas
//     (pull.go), and keeps two pairs of time and index for each replica (pairs.go).
//   - For a read beyond the closed time, it asks the leader's store for an index (ask.go, lanes.go,
//     answer.go).
//
// Nothing is stored, no message concerns only one idle region, and no region wakes. The package knows
// neither gRPC nor Raft, and runs all its tasks on an env.Env.
package closedtime
