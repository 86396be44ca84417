package apply

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/engine"
)

// A consistency check has two entries. ComputeHash changes nothing: it marks the index
// at which every replica hashes its rows. VerifyHash carries the result. Package peer
// proposes both.

// Hashing is a region to be hashed, as of the entry at Index. The receiver must close the view.
type Hashing struct {
	Region *metapb.Region
	Index  uint64
	View   engine.Snapshot
}

// HashVerified is the result of a consistency check at Index. Hash is the quorum's
// hash, or empty if no quorum agrees. Found lists the replicas' hashes as text.
type HashVerified struct {
	Index uint64
	Hash  []byte
	Found string
}

func (*HashVerified) applyChange() {}

// computeHash takes the view. It writes a checkpoint first, so the view shows all
// entries before e and none after it, and the same apply state on every replica.
func (r *Round) computeHash(a *Applier, e *eraftpb.Entry) error {
	if r.OnHash == nil {
		return nil
	}
	if err := r.Checkpoint(); err != nil {
		return err
	}
	r.OnHash(Hashing{Region: a.region, Index: e.Index, View: r.engine.Snapshot()})
	return nil
}

func (a *Applier) verifyHash(v *raft_cmdpb.VerifyHashRequest) {
	a.changes = append(a.changes, &HashVerified{Index: v.GetIndex(), Hash: v.GetHash(), Found: string(v.GetContext())})
}
