package frames

import (
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
)

// Deliver passes m to a store, in its compact form if it has one and compact is true.
func Deliver(to *raftstore.Store, m *raft_serverpb.RaftMessage, compact bool) error {
	if _, has := raftframe.Size(m); !has || !compact {
		return to.HandleRaftMessage(m)
	}
	var w raftframe.Writer
	w.AddCompact(m)
	return raftframe.Read(w.Frame(), m.FromPeer.StoreId, m.ToPeer.StoreId, to.HandleRaftMessage, to.HandleCompact)
}
