// Package closedpb holds the messages with which stores exchange closed times, and ask each other
// about follower reads.
//
// After a change of closed.proto, `make proto` generates this package again.
package closedpb

// The full names of the service and of its methods.
const (
	Service     = "flotilla.closed.ClosedTime"
	Pull        = "/" + Service + "/Pull"
	Ask         = "/" + Service + "/Ask"
	AskInTurn   = "/" + Service + "/AskInTurn"
	GetResolved = "/" + Service + "/GetResolved"
)
