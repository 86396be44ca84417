package machine

import (
	"encoding/json"
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
)

// SnapshotData is the content of a snapshot: a region as of the index in the snapshot's Metadata.
type SnapshotData struct {
	Region *metapb.Region
	Rows   []engine.Op
}

// Encode returns the Data of an eraftpb.Snapshot.
func (d SnapshotData) Encode() []byte { return encode(d) }

// DataOf returns the content of a snapshot.
func DataOf(s *eraftpb.Snapshot) (d SnapshotData) {
	if err := json.Unmarshal(s.Data, &d); err != nil {
		panic(fmt.Sprintf("the snapshot's Data was not made with SnapshotData.Encode: %v", err))
	}
	return d
}
