package recovery

import (
	"maps"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// tombstone is a region that is gone, as the engine has it.
type tombstone struct {
	local *raft_serverpb.RegionLocalState
	rows  bool // there may be some left
}

// readTombstones finds the regions that are gone.
func readTombstones(view engine.Snapshot) (map[uint64]tombstone, error) {
	gone := map[uint64]tombstone{}
	from, to := keys.Regions()
	it := view.Iterator(engine.Local, engine.IterOptions{Lower: from, Upper: to})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		id, kind, known := keys.ParseRegion(it.Key())
		if !known || kind != keys.RegionState {
			continue
		}
		value, err := it.Value()
		if err != nil {
			return nil, errors.Wrapf(err, "region %d: read its state", id)
		}
		local, err := apply.DecodeRegionState(value)
		if err != nil {
			return nil, &Corrupt{id, err.Error()}
		}
		if local.State != raft_serverpb.PeerState_Tombstone {
			continue
		}
		_, rows, err := view.Get(engine.Local, keys.ApplyStateKey(id))
		if err != nil {
			return nil, errors.Wrapf(err, "region %d: read its apply state", id)
		}
		gone[id] = tombstone{local, rows}
	}
	return gone, errors.Wrap(it.Err(), "read region states")
}

// isRetired says whether the log of a region is all that is left of it. It is not when
// a later peer's snapshot is on its way into the engine.
func (d *Disk) isRetired(id uint64, gone map[uint64]tombstone) (bool, error) {
	log, ok := d.Log.Region(id)
	t, ended := gone[id]
	if !ok || !ended {
		return false, nil
	}
	mark := log.State(peer.IntentMark)
	if mark == nil {
		return true, nil
	}
	_, intent, err := apply.DecodeIntent(mark)
	if err != nil {
		return false, &Corrupt{id, err.Error()}
	}
	self := region.PeerOn(intent.Region, d.StoreID)
	return self != nil && apply.Forbids(t.local, self), nil
}

// finishDestroys goes on with what a crash has cut off, and sees to the logs that are
// still here of regions that are gone. REQUIRES: nothing runs yet.
func (d *Disk) finishDestroys(gone map[uint64]tombstone, retire func(region, sequence uint64)) error {
	for _, id := range slices.Sorted(maps.Keys(gone)) {
		if t := gone[id]; t.rows {
			if err := d.finishDestroy(t.local.Region); err != nil {
				return err
			}
		}
		retired, err := d.isRetired(id, gone)
		if err != nil {
			return err
		}
		if retired {
			retire(id, d.Engine.LastSeq())
		}
	}
	return nil
}

// finishDestroy removes what a crash has left of a region's rows. REQUIRES: nothing
// runs yet.
func (d *Disk) finishDestroy(of *metapb.Region) error {
	if err := d.clearRange(of); err != nil {
		return err
	}
	batch := &engine.Batch{}
	batch.Delete(engine.Local, keys.ApplyStateKey(of.Id))
	_, err := d.Engine.Write(batch)
	return errors.Wrapf(err, "region %d: clear", of.Id)
}

// clearRange removes a region's rows in one go. REQUIRES: nothing runs yet.
func (d *Disk) clearRange(of *metapb.Region) error {
	for _, cf := range engine.CFs {
		if cf == engine.Local {
			continue
		}
		var to []byte
		if len(of.EndKey) > 0 {
			to = of.EndKey
		}
		if _, err := d.Engine.DeleteRange(cf, of.StartKey, to); err != nil {
			return errors.Wrapf(err, "region %d: clear", of.Id)
		}
	}
	return nil
}
