package raftstore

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
func (s *Store) inspectInstall(log *logstore.Region, id uint64, mark []byte,
	local *raft_serverpb.RegionLocalState, applied *raft_serverpb.RaftApplyState,
) (recovered, error) {
	_, intent, err := apply.DecodeIntent(mark)
	switch {
	case err != nil:
		return recovered{}, &Corrupt{id, err.Error()}
	case intent.Region.Id != id || region.PeerOn(intent.Region, s.options.StoreID) == nil:
		return recovered{}, &Corrupt{id, fmt.Sprintf("the snapshot to install is of region %d, or not for store %d", intent.Region.Id, s.options.StoreID)}
	case log.TruncatedIndex() < intent.Manifest.Index:
		return recovered{}, &Corrupt{id, fmt.Sprintf("its log begins behind %d, before the snapshot at %d", log.TruncatedIndex(), intent.Manifest.Index)}
	}
	r := recovered{intent: &intent}
	if local != nil {
		r.region, r.applied = local.Region, applied
	}
	if applied.GetAppliedIndex() >= intent.Manifest.Index { // it may have changed since
		r.merging, r.left = local.MergeState, apply.LeftIn(local, s.options.StoreID)
		return r, s.checkStates(log, id, local, applied)
	}
	return r, nil
}

// resumeInstall completes an install that a crash has cut off, or that only its
// record has survived. broken says why it cannot: the file is damaged or gone, and
// with it what this replica had promised to have.
func (s *Store) resumeInstall(r *recovered) (broken string, err error) {
	if r.intent == nil {
		return "", nil
	}
	if r.applied.GetAppliedIndex() < r.intent.Manifest.Index {
		broken, err = s.redoInstall(r.region, *r.intent)
		if broken != "" && r.region != nil {
			err = s.giveUpShape(r.region, r.intent.Region)
		}
		r.region = r.intent.Region
		_, r.applied = apply.InitialState(r.region, r.intent.Manifest.Index, r.intent.Manifest.Term)
		if broken != "" || err != nil {
			return broken, err
		}
	}
	group := &logstore.Group{}
	group.SetState(r.region.Id, peer.IntentMark, nil)
	if err := s.logWriter.Write(group); err != nil {
		return "", err
	}
	if s.options.Snapshots != nil {
		if h, ok := s.options.Snapshots.Received(r.intent.Manifest.Key); ok {
			h.Release() // the last to need the file
		}
	}
	return "", nil
}

// giveUpShape has a replica that cannot be installed keep the keys of its snapshot
// only, as the store's table of regions has it from here on: what else the region had
// will be another one's, which must find nothing there. REQUIRES: nothing runs yet.
func (s *Store) giveUpShape(was, now *metapb.Region) error {
	if bytes.Equal(was.StartKey, now.StartKey) && bytes.Equal(was.EndKey, now.EndKey) {
		return nil
	}
	if err := s.clearRange(was); err != nil {
		return err
	}
	local, _ := apply.InitialState(now, 0, 0)
	value, err := apply.EncodeRegionState(local)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its state", now.Id)
	}
	batch := &engine.Batch{}
	batch.Put(engine.Local, keys.RegionStateKey(now.Id), value)
	_, err = s.options.Engine.Write(batch)
	return errors.Wrapf(err, "region %d: write its state", now.Id)
}

// redoInstall installs the snapshot, durably. REQUIRES: nothing runs yet.
func (s *Store) redoInstall(was *metapb.Region, intent apply.Snapshot) (broken string, err error) {
	id := intent.Region.Id
	if s.options.Snapshots == nil {
		return "a snapshot was being installed, and this store has no place for its file", nil
	}
	h, ok := s.options.Snapshots.Received(intent.Manifest.Key)
	if !ok {
		return "the file of the snapshot that was being installed is gone", nil
	}
	defer h.Release()
	s.logger.Info("goes on with the install of a snapshot", "region", id, "index", intent.Manifest.Index)
	_, err = s.options.Snapshots.Ingest(context.Background(), h, snap.Install{Engine: s.options.Engine, Clear: rangesOf(was)})
	if worker.DamagedFile(err) {
		return err.Error(), nil
	}
	batch := &engine.Batch{}
	if err == nil {
		err = apply.StageInstalled(batch, intent)
	}
	if err == nil {
		_, err = s.options.Engine.Write(batch)
	}
	if err == nil {
		err = s.options.Engine.Flush(context.Background())
	}
	return "", errors.Wrapf(err, "region %d: install a snapshot", id)
}
