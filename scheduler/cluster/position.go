package cluster

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// A store's heartbeats report the durable position of its log. A disk whose log ends
// before that position is an older copy, which has lost votes and acknowledgements. The
// store detects this at startup, from the position in its descriptor.

// raisePosition raises the position in a store's descriptor, which may be a shallow copy. The
// position never decreases.
func raisePosition(m *metapb.Store, position uint64) {
	if fields := extpb.Store(m); position > fields.Position() {
		fields.SetPosition(position)
	}
}
