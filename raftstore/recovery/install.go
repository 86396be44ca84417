package recovery

import (
	"bytes"
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
	"github.com/flotillakv/flotilla/snap"
)

// inspectInstall is inspect for a region whose log records the intent to install a
// snapshot. The log begins at the snapshot; the engine may not have reached it.
func (d *Disk) inspectInstall(log *logstore.Region, id uint64, mark []byte,
	local *raft_serverpb.RegionLocalState, applied *apply.State,
) (recovered, error) {
	_, intent, err := apply.DecodeIntent(mark)
	switch {
	case err != nil:
		return recovered{}, &Corrupt{id, err.Error()}
	case intent.Region.Id != id || region.PeerOn(intent.Region, d.StoreID) == nil:
		return recovered{}, &Corrupt{id, fmt.Sprintf("the snapshot to install is of region %d, or not for store %d", intent.Region.Id, d.StoreID)}
	case log.TruncatedIndex() < intent.Manifest.Index:
		return recovered{}, &Corrupt{id, fmt.Sprintf("its log is truncated at %d, before the snapshot at %d", log.TruncatedIndex(), intent.Manifest.Index)}
	}
	r := recovered{intent: &intent}
	if local != nil {
		r.region, r.applied = local.Region, applied
	}
	if r.appliedIndex() >= intent.Manifest.Index { // it may have changed since
		r.merging, r.left = local.MergeState, apply.RemovedPeer(local, d.StoreID)
		return r, d.checkStates(log, id, local, applied)
	}
	return r, nil
}

// resumeInstall completes an interrupted install and removes its intent. If the file is
// damaged or missing, the replica has lost data that it acknowledged, and broken gives the
// reason.
func (d *Disk) resumeInstall(r *recovered) (broken string, err error) {
	if r.intent == nil {
		return "", nil
	}
	if r.appliedIndex() < r.intent.Manifest.Index {
		broken, err = d.redoInstall(r.region, *r.intent)
		if broken != "" && r.region != nil {
			err = d.giveUpShape(r.region, r.intent.Region)
		}
		r.region = r.intent.Region
		_, r.applied = r.intent.States()
		if broken != "" || err != nil {
			return broken, err
		}
	}
	group := &logstore.Group{}
	group.SetState(r.region.Id, peer.IntentMark, nil)
	if err := d.WriteLog(group); err != nil {
		return "", err
	}
	if d.Snapshots != nil {
		if h, ok := d.Snapshots.Received(r.intent.Manifest.Key); ok {
			h.Release() // the file is no longer needed
		}
	}
	return "", nil
}

// giveUpShape gives a replica whose install failed the range of its snapshot, as the table
// of regions will. It clears the old range, because another region may get a part of it and
// must find that empty.
// REQUIRES: no loop runs yet.
func (d *Disk) giveUpShape(was, now *metapb.Region) error {
	if bytes.Equal(was.StartKey, now.StartKey) && bytes.Equal(was.EndKey, now.EndKey) {
		return nil
	}
	if err := d.clearRange(was); err != nil {
		return err
	}
	local, _ := apply.InitialState(now, 0, 0)
	value, err := apply.EncodeRegionState(local)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its state", now.Id)
	}
	batch := &engine.Batch{}
	batch.Put(engine.Local, keys.RegionStateKey(now.Id), value)
	_, err = d.Engine.Write(batch)
	return errors.Wrapf(err, "region %d: write its state", now.Id)
}

// redoInstall installs the snapshot, durably.
// REQUIRES: no loop runs yet.
func (d *Disk) redoInstall(was *metapb.Region, intent apply.Snapshot) (broken string, err error) {
	id := intent.Region.Id
	if d.Snapshots == nil {
		return "a snapshot was being installed, and this store has no place for its file", nil
	}
	h, ok := d.Snapshots.Received(intent.Manifest.Key)
	if !ok {
		return "the file of the snapshot that was being installed is gone", nil
	}
	defer h.Release()
	d.Logger.Info("resuming snapshot install", "region", id, "index", intent.Manifest.Index)
	_, err = d.Snapshots.Ingest(context.Background(), h, snap.Install{Engine: d.Engine, Clear: Ranges(was)})
	if worker.DamagedFile(err) {
		return err.Error(), nil
	}
	batch := &engine.Batch{}
	if err == nil {
		err = apply.StageInstalled(batch, intent)
	}
	if err == nil {
		_, err = d.Engine.Write(batch)
	}
	if err == nil {
		err = d.Engine.Flush(context.Background())
	}
	return "", errors.Wrapf(err, "region %d: install a snapshot", id)
}

// Ranges returns a region's key ranges in the engine, or nil for an uninitialised region.
func Ranges(r *metapb.Region) []engine.Range {
	if len(r.GetPeers()) == 0 {
		return nil
	}
	return apply.Ranges(r.StartKey, r.EndKey)
}

// NeedsSnapshot returns the function for snap.Options.Needed. It reports whether the log
// records the intent to install a received file, and works before the store is opened.
func NeedsSnapshot(log *logstore.Store) func(snap.Key) bool {
	return func(k snap.Key) bool {
		r, ok := log.Region(k.Region)
		if !ok {
			return false
		}
		mark := r.State(peer.IntentMark)
		if mark == nil {
			return false
		}
		_, intent, err := apply.DecodeIntent(mark)
		return err == nil && intent.Manifest.Key == k
	}
}
