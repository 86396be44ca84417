package cluster

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/proto/oldcopy"
)

// A store's heartbeats report the durable position of its log. A disk whose log ends
// before that position is an older copy, which has lost votes and acknowledgements. The
// store detects this at startup, from the position in its descriptor.

// withPosition returns the unknown fields of a store's descriptor after a heartbeat with
// the given ones. The position never decreases.
func withPosition(m *metapb.Store, sent []byte) []byte {
	if p := oldcopy.Position(sent); p > oldcopy.Position(m.XXX_unrecognized) {
		return oldcopy.WithPosition(m.XXX_unrecognized, p)
	}
	return m.XXX_unrecognized
}
