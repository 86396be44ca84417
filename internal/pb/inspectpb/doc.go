// Package inspectpb holds the messages with which the scheduler asks a store for its slow requests
// and for the Raft state of a replica. After a change of inspect.proto, `make proto` generates this
// package again.
package inspectpb

// Kept is the number of slow requests that a store keeps.
const Kept = 1000
