// Package closedpb holds the messages with which stores exchange closed times, and ask each other
// about follower reads.
//
// After a change of closed.proto, `make proto` generates this package again.
package closedpb
