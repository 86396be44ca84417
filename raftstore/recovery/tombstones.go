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

// tombstone is the engine's record of a destroyed replica.
type tombstone struct {
	local *raft_serverpb.RegionLocalState
	rows  bool // rows may remain
}

// readTombstones returns all tombstones by region id.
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

// isRetired reports whether a region's log belongs to a destroyed replica. A log that
// records the install of a later peer's snapshot does not.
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

// finishDestroys completes interrupted removals and retires the remaining logs of destroyed replicas.
// REQUIRES: no loop runs yet.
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

// finishDestroy deletes a destroyed replica's remaining rows and its apply state.
// REQUIRES: no loop runs yet.
func (d *Disk) finishDestroy(of *metapb.Region) error {
	if err := d.clearRange(of); err != nil {
		return err
	}
	batch := &engine.Batch{}
	batch.Delete(engine.Local, keys.ApplyStateKey(of.Id))
	_, err := d.Engine.Write(batch)
	return errors.Wrapf(err, "region %d: clear", of.Id)
}

// clearRange deletes all rows of a region.
// REQUIRES: no loop runs yet.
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
