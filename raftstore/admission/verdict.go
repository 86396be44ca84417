package admission

import (
	"fmt"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// Verdict is the store's treatment of one message.
type Verdict struct {
	Action Action
	Notice peer.Msg // goes to the region's peer; may be nil
	Err    error    // why the message is dropped; may be nil
	Reason string   // the label under which the drop is counted; empty if it is not
}

// Action names the part of the store that takes the message.
type Action uint8

// The actions.
const (
	None              Action = iota // Notice and Err are the whole verdict
	Deliver                         // the peer's Raft
	DeliverToNewcomer               // the same, but a split may replace the peer: keep a vote request
	Ping                            // the liveness tracker
	NoPeer                          // the region has no peer here: create one, or keep a vote request
	AskTombstone                    // the sender asks after a region that has no peer here
	Merged                          // the region was merged into another one on the sender's store
	HashReport                      // the consistency check
)

// BadMessage is the error for a message that is malformed, late or not from a member.
type BadMessage struct {
	Region uint64
	What   string
}

func (e *BadMessage) Error() string {
	return fmt.Sprintf("region %d: raft message: %s", e.Region, e.What)
}
