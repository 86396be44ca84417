package apply

import (
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A replica is removed from the engine in three steps:
//
//  1. WriteTombstone replaces its region state with a tombstone. The removal is now permanent.
//  2. Each call of Clear deletes some of its rows.
//  3. The last call deletes its apply state.
//
// A tombstone with an apply state therefore means that rows may remain, and a restart
// resumes at step 2. A later region in the same range writes its state after step 3,
// and a crash loses only the newest batches. The tombstone stays, and keeps peers with
// the same or a lower id from being created again.

// Destroy asks for a region's replica to be removed from the engine. Its other tasks
// have been done.
type Destroy struct {
	Region     uint64
	Self       *metapb.Peer // the replica
	Tombstoned bool         // the tombstone is written

	// Halted means that the region's other tasks are blocked permanently. They are dropped.
	Halted bool

	// PartlyInstalled is the descriptor of a partly installed snapshot, or nil. Some of its rows may exist.
	PartlyInstalled *metapb.Region

	// Heirs, if not nil, keeps the rows of some ranges for new regions.
	Heirs *Heirs
}

func (*Destroy) applyTask() {}

// RegionID implements Task.
func (t *Destroy) RegionID() uint64 { return t.Region }

// Tombstone returns the state which records that peer self of r was removed.
func Tombstone(r *metapb.Region, self *metapb.Peer) *raft_serverpb.RegionLocalState {
	return &raft_serverpb.RegionLocalState{State: raft_serverpb.PeerState_Tombstone, Region: &metapb.Region{
		Id: r.Id, StartKey: r.StartKey, EndKey: r.EndKey, RegionEpoch: r.RegionEpoch, Peers: []*metapb.Peer{self},
	}}
}

// SwitchRange deletes some rows of the region's current range. When none are left, it sets
// the descriptor to torn, that of a partly installed snapshot: a tombstone records only
// one range.
func (r *Round) SwitchRange(a *Applier, torn *metapb.Region) (done bool, err error) {
	if len(a.region.Peers) > 0 {
		if err := r.Write(); err != nil {
			return false, err
		}
		if done, err := r.clearRows(a.region); !done || err != nil {
			return false, err
		}
	}
	a.region = torn
	return true, nil
}

// WriteTombstone replaces a region's state with a tombstone.
func (r *Round) WriteTombstone(a *Applier, self *metapb.Peer) error {
	if err := r.Write(); err != nil {
		return err
	}
	value, err := EncodeRegionState(Tombstone(a.region, self))
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its tombstone", a.region.Id)
	}
	r.batch.Put(engine.Local, keys.RegionStateKey(a.region.Id), value)
	if err := a.recordState(&r.batch); err != nil { // a first snapshot that failed has left rows and no state
		return err
	}
	_, err = r.flush()
	return err
}

// rowsAtOnce is how many rows one Clear removes: few enough that other regions are
// not held up.
const rowsAtOnce = 4096

// Clear deletes some rows of a region that has a tombstone. If done is true, only the
// tombstone remains as of sequence.
func (r *Round) Clear(of *metapb.Region) (done bool, sequence uint64, err error) {
	if err := r.Write(); err != nil {
		return false, 0, err
	}
	if done, err := r.clearRows(of); !done || err != nil {
		return false, 0, err
	}
	r.batch.Delete(engine.Local, keys.ApplyStateKey(of.Id))
	sequence, err = r.flush()
	return true, sequence, err
}

// clearRows deletes some rows and reports whether none are left.
func (r *Round) clearRows(of *metapb.Region) (done bool, err error) {
	left := rowsAtOnce
	for _, cf := range engine.CFs {
		if cf == engine.Local {
			continue
		}
		if left, err = r.clearFamily(cf, of, left); errors.As(err, new(*engine.Corrupt)) {
			err = r.clearUnread(cf, of)
		}
		if err != nil || left == 0 {
			return false, errors.Wrapf(err, "region %d: clear", of.Id)
		}
	}
	return true, nil
}

// clearFamily removes up to limit rows; left is 0 when there may be more.
func (r *Round) clearFamily(cf engine.CF, of *metapb.Region, limit int) (left int, err error) {
	view := r.engine.Snapshot()
	defer view.Close()
	it := view.Iterator(cf, engine.IterOptions{Lower: of.StartKey, Upper: of.EndKey, KeyOnly: true})
	defer it.Close()
	rows := 0
	var to []byte // after the last row counted
	for ok := it.First(); ok && rows < limit; ok = it.Next() {
		rows++
		to = append(append(to[:0], it.Key()...), 0)
	}
	if err := it.Err(); err != nil || rows == 0 {
		return limit, err
	}
	_, err = r.engine.DeleteRange(cf, of.StartKey, to)
	return limit - rows, err
}

// clearUnread deletes a region's unreadable rows, if the engine can. The replica is no
// longer a member, so it does not need them even if a crash brings it back.
func (r *Round) clearUnread(cf engine.CF, of *metapb.Region) error {
	if r.engine.Limits().CanDiscard {
		return r.engine.DiscardRange(cf, of.StartKey, of.EndKey)
	}
	var to []byte
	if len(of.EndKey) > 0 {
		to = of.EndKey
	}
	_, err := r.engine.DeleteRange(cf, of.StartKey, to)
	return err
}

// flush writes the batch as it is, without apply states or replies.
func (r *Round) flush() (sequence uint64, err error) {
	if r.OnBatch != nil {
		r.OnBatch(&r.batch)
	}
	sequence, err = r.engine.Write(&r.batch)
	r.batch.Reset()
	return sequence, errors.Wrap(err, "write engine batch")
}

// Forbids reports whether local is the tombstone of p or of a later peer on the same
// store. The store must then not create p.
func Forbids(local *raft_serverpb.RegionLocalState, p *metapb.Peer) bool {
	if local.GetState() != raft_serverpb.PeerState_Tombstone {
		return false
	}
	last := region.PeerOn(local.Region, p.StoreId)
	return p.Id <= last.GetId()
}
