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

// inspectInstall is inspect for a region whose log says that a snapshot replaces
// it: the log begins at the snapshot, and the engine is before it or not.
func (d *Disk) inspectInstall(log *logstore.Region, id uint64, mark []byte,
	local *raft_serverpb.RegionLocalState, applied *raft_serverpb.RaftApplyState,
) (recovered, error) {
	_, intent, err := apply.DecodeIntent(mark)
	switch {
	case err != nil:
		return recovered{}, &Corrupt{id, err.Error()}
	case intent.Region.Id != id || region.PeerOn(intent.Region, d.StoreID) == nil:
		return recovered{}, &Corrupt{id, fmt.Sprintf("the snapshot to install is of region %d, or not for store %d", intent.Region.Id, d.StoreID)}
	case log.TruncatedIndex() < intent.Manifest.Index:
		return recovered{}, &Corrupt{id, fmt.Sprintf("its log begins behind %d, before the snapshot at %d", log.TruncatedIndex(), intent.Manifest.Index)}
	}
	r := recovered{intent: &intent}
	if local != nil {
		r.region, r.applied = local.Region, applied
	}
	if applied.GetAppliedIndex() >= intent.Manifest.Index { // it may have changed since
		r.merging, r.left = local.MergeState, apply.LeftIn(local, d.StoreID)
		return r, d.checkStates(log, id, local, applied)
	}
	return r, nil
}

// resumeInstall completes an install that a crash has cut off, or that only its
// record has survived. broken says why it cannot: the file is damaged or gone, and
// with it what this replica had promised to have.
func (d *Disk) resumeInstall(r *recovered) (broken string, err error) {
	if r.intent == nil {
		return "", nil
	}
	if r.applied.GetAppliedIndex() < r.intent.Manifest.Index {
		broken, err = d.redoInstall(r.region, *r.intent)
		if broken != "" && r.region != nil {
			err = d.giveUpShape(r.region, r.intent.Region)
		}
		r.region = r.intent.Region
		_, r.applied = apply.InitialState(r.region, r.intent.Manifest.Index, r.intent.Manifest.Term)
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
			h.Release() // the last to need the file
		}
	}
	return "", nil
}

// giveUpShape has a replica that cannot be installed keep the keys of its snapshot
// only, as the store's table of regions has it from here on: what else the region had
// will be another one's, which must find nothing there. REQUIRES: nothing runs yet.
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

// redoInstall installs the snapshot, durably. REQUIRES: nothing runs yet.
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
	d.Logger.Info("goes on with the install of a snapshot", "region", id, "index", intent.Manifest.Index)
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

// Ranges are the keys that a region has in this store; none before it is one.
func Ranges(r *metapb.Region) []snap.Range {
	if len(r.GetPeers()) == 0 {
		return nil
	}
	return apply.Ranges(r.StartKey, r.EndKey)
}

// NeedsSnapshot says which received files a log still needs: what snap.Options
// wants to know before anything is opened on top of them.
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
