package machine

import (
	"encoding/json"
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Command is a request to one region. It has one of Write, Read, Change, Split and Transfer.
type Command struct {
	ID     uint64       // the number by which a story names the command; the store has no use for it
	Region uint64       // the region's id
	Epoch  region.Epoch // what the sender believes the region's epoch to be

	// Term, unless it is 0, is the only term in which the command may be proposed. A sender whose
	// write depends on an earlier read sets it to that read's term.
	Term uint64 `json:",omitempty"`

	Write    []engine.Op  `json:",omitempty"` // puts and deletes, which take effect together
	Read     bool         `json:",omitempty"` // asks for a view of the engine
	Change   *Change      `json:",omitempty"`
	Split    *Split       `json:",omitempty"`
	Transfer *metapb.Peer `json:",omitempty"` // the peer that should lead; this never enters the log
}

// Split cuts a region in two. The keys below Key become a new region.
type Split struct {
	Key    []byte
	Region uint64   // the id of the new region
	Peers  []uint64 // the ids of its peers: one for each peer of the old region, in their order
}

// Response is the answer to a command.
type Response struct {
	// Err is nil if the command has taken effect. A *region.Undetermined means that it may take
	// effect or not. Every other error promises that it never will.
	Err error

	// A Read gets the engine and the descriptor as they were when its entry was applied, and the
	// term of that entry.
	View   View
	Region *metapb.Region
	Term   uint64
}

// Callback receives the answer to a command. The store calls it exactly once, unless it crashes.
type Callback func(Response)

// Encode returns the data of the command's entry. For a Change, see [Command.ConfChange].
func (c Command) Encode() []byte { return encode(c) }

// CommandOf returns the command in an entry of either type. A new leader's empty entry has none.
func CommandOf(e *eraftpb.Entry) (c Command, ok bool) {
	data := e.Data
	if e.EntryType == eraftpb.EntryType_EntryConfChangeV2 {
		var cc eraftpb.ConfChangeV2
		if err := cc.Unmarshal(data); err != nil {
			panic(fmt.Sprintf("entry %d holds no ConfChangeV2: %v", e.Index, err))
		}
		data = cc.Context
	}
	if len(data) == 0 {
		return c, false
	}
	if err := json.Unmarshal(data, &c); err != nil {
		panic(fmt.Sprintf("entry %d was not made with Command.Encode or Command.ConfChange: %v", e.Index, err))
	}
	return c, true
}

func encode(v any) []byte {
	data, _ := json.Marshal(v) // the types of this package have nothing that JSON rejects
	return data
}
