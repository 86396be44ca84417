package peer

import (
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A read on any replica:
//
//  1. The peer asks its leader for the commit index; the leader answers when a
//     quorum has confirmed it after the question, and not before it has committed
//     in its own term (raft/follower_read.go).
//  2. The peer waits until it has applied that far. A split or merge that was committed
//     by then has changed its epoch, and the read is rejected for it (raftstore/read.go).
//  3. With another leader or term the read is rejected, and the client asks again: an
//     earlier leader's answer is discarded.
//
// A follower may therefore show a write before its leader has applied it. A lease read
// therefore waits, too, until everything is applied that was committed when the lease was
// checked.

// AdmitRead returns an error if a read for ref cannot be served under this view. A stale
// read that comes this far gets DataNotReady, which sends the client to the leader.
func (v *View) AdmitRead(ref region.Ref) error {
	anywhere := ref.Replica || ref.Stale
	if err := v.admit(ref, v.Role == raft.Leader || anywhere && v.Leader != nil && !v.Installing); err != nil {
		return err
	}
	if ref.Stale {
		return &region.DataNotReady{Region: ref.Region, Peer: v.Self.Id}
	}
	return nil
}

// Readable reports whether the replica's rows may be read, whether or not it has a leader.
func (v *View) Readable() bool {
	return v.Present() && !v.Installing && v.admit(region.Ref{Epoch: region.EpochOf(v.Region)}, true) == nil
}

// Present reports whether the replica knows its region and has not left it.
func (v *View) Present() bool { return v.Initialised() && !v.left }

// Serves reports whether a read for ref that needs no leader can be served under this view.
func (v *View) Serves(ref region.Ref) bool { return v.Readable() && v.admit(ref, true) == nil }
