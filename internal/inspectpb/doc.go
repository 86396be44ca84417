// Package inspectpb holds the messages with which the scheduler asks a store for its slow requests
// and for the Raft state of a replica. After a change of inspect.proto, `make proto` generates this
// package again.
package inspectpb

// The full names of the service and of its methods.
const (
	Service      = "flotilla.inspect.Inspect"
	SlowRequests = "/" + Service + "/SlowRequests"
	Replica      = "/" + Service + "/Replica"
)

// Kept is the number of slow requests that a store keeps.
const Kept = 1000
