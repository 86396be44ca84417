package apply

import (
	"bytes"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Split reports that the region was split. All parts have the same version, which no
// earlier descriptor of any of their keys had. The steps of a split are in
// raftstore/peer/split.go.
type Split struct {
	Derived *metapb.Region   // the one that keeps the id
	Regions []*metapb.Region // all of them, Derived included, in the order of their keys
	Created []*metapb.Region // the new ones that begin on this store
	Shared  bool             // the parts are about equally large

	Floor, ResetTime uint64 // of every part
}

func (*Split) applyChange() {}

// A split above these limits is rejected: it must fit one batch of every engine, whose
// limits may differ between the stores of a region.
const (
	maxSplitKeys     = 2048
	maxSplitKeyBytes = 2 << 20
)

// FirstSplit returns how many of the ascending keys fit one split: at least one. The
// remaining keys fall into the last resulting region.
func FirstSplit(keys [][]byte) int {
	size := 0
	for i, key := range keys {
		if size += len(key); i > 0 && (i == maxSplitKeys || size > maxSplitKeyBytes) {
			return i
		}
	}
	return len(keys)
}

// mostSiblings bounds the new regions listed in the EpochNotMatch for a command that a
// split made stale.
const mostSiblings = 64

// SplitRegion splits r at the keys of a request. It returns the region that keeps the
// id and all resulting regions in key order, or an error if the request is invalid. It
// does not modify r.
func SplitRegion(r *metapb.Region, s *raft_cmdpb.BatchSplitRequest) (derived *metapb.Region, all []*metapb.Region, err error) {
	if err := checkSplit(r, s); err != nil {
		return nil, nil, err
	}
	epoch := region.EpochOf(r)
	epoch.Version += uint64(len(s.Requests))
	bounds := [][]byte{r.StartKey}
	for _, child := range s.Requests {
		bounds = append(bounds, child.SplitKey)
	}
	bounds = append(bounds, r.EndKey)
	derivedAt := 0
	if s.RightDerive {
		derivedAt = len(s.Requests)
	}
	children := s.Requests
	for i := range len(bounds) - 1 {
		part := &metapb.Region{
			Id: r.Id, Peers: r.Peers, StartKey: bounds[i], EndKey: bounds[i+1], EncryptionMeta: r.EncryptionMeta,
			RegionEpoch: &metapb.RegionEpoch{ConfVer: epoch.ConfVer, Version: epoch.Version},
		}
		if i == derivedAt {
			derived = part
		} else {
			part.Id, part.Peers = children[0].NewRegionId, peersOf(children[0], r.Peers)
			children = children[1:]
		}
		all = append(all, part)
	}
	return derived, all, nil
}

// peersOf returns the peers of a new region: on the stores of the old one, in the same
// roles, under ids of their own.
func peersOf(child *raft_cmdpb.SplitRequest, old []*metapb.Peer) []*metapb.Peer {
	peers := make([]*metapb.Peer, len(old))
	for i, p := range old {
		peers[i] = &metapb.Peer{Id: child.NewPeerIds[i], StoreId: p.StoreId, Role: p.Role, IsWitness: p.IsWitness}
	}
	return peers
}

// checkSplit returns an error unless the keys ascend within the region, the ids are
// new, and every peer has one.
func checkSplit(r *metapb.Region, s *raft_cmdpb.BatchSplitRequest) error {
	refuse := func(format string, args ...any) error {
		return &region.Refused{Region: r.Id, Why: fmt.Sprintf(format, args...), Final: true}
	}
	if n := len(s.GetRequests()); n == 0 || n > maxSplitKeys {
		return refuse("a split takes 1 to %d keys, not %d", maxSplitKeys, n)
	}
	taken := map[uint64]bool{0: true, r.Id: true}
	takenPeers := map[uint64]bool{0: true}
	for _, p := range r.Peers {
		takenPeers[p.Id] = true
	}
	last, size := r.StartKey, 0
	for _, child := range s.Requests {
		key := child.GetSplitKey()
		size += len(key)
		switch {
		case !region.Contains(r, key):
			return &region.KeyNotInRegion{Key: key, Region: r}
		case bytes.Compare(key, last) <= 0:
			return refuse("split keys must be ascending and after the region's start key")
		case size > maxSplitKeyBytes:
			return refuse("the keys of a split are longer than %d bytes together", maxSplitKeyBytes)
		case taken[child.NewRegionId]:
			return refuse("new region id %d is zero or already in use", child.NewRegionId)
		case len(child.NewPeerIds) != len(r.Peers):
			return refuse("%d ids for %d peers of a new region", len(child.NewPeerIds), len(r.Peers))
		}
		for _, id := range child.NewPeerIds {
			if takenPeers[id] {
				return refuse("new peer id %d is zero or already in use", id)
			}
			takenPeers[id] = true
		}
		last, taken[child.NewRegionId] = key, true
	}
	return nil
}

// split applies a split in one batch: the descriptor of the region that keeps the id,
// the initial states of the new ones, and the apply index of this entry.
func (r *Round) split(a *Applier, s *raft_cmdpb.BatchSplitRequest) (outcome, error) {
	derived, all, err := SplitRegion(a.region, s)
	if err != nil {
		r.Counters.Refused++
		return outcome{refused: err}, nil
	}
	// The split needs a batch of its own, and may depend on staged writes.
	if err := r.Write(); err != nil {
		return outcome{}, err
	}
	var siblings []*metapb.Region
	change := &Split{Derived: derived, Regions: all, Shared: s.ShareSourceRegionSize, Floor: a.floor, ResetTime: a.reset}
	for _, child := range all {
		if child == derived {
			continue
		}
		born, err := r.stageChild(child, a)
		if err != nil {
			return outcome{}, errors.Wrapf(err, "split off region %d", child.Id)
		}
		if born {
			change.Created = append(change.Created, child)
		}
		if len(siblings) < mostSiblings {
			siblings = append(siblings, child)
		}
	}
	if err := a.replaceRegion(&r.batch, derived); err != nil {
		return outcome{}, err
	}
	a.siblings.regions, a.siblings.since = siblings, region.EpochOf(derived).Version
	a.changes = append(a.changes, change)
	return outcome{response: &raft_cmdpb.AdminResponse{
		CmdType: raft_cmdpb.AdminCmdType_BatchSplit,
		Splits:  &raft_cmdpb.BatchSplitResponse{Regions: all},
	}}, nil
}

// stageChild stages the initial state of a new region, unless the region already exists
// on this store. If it was created and removed here before this replica reached the
// split, no replica owns its rows, and they are deleted.
func (r *Round) stageChild(child *metapb.Region, parent *Applier) (born bool, err error) {
	view := r.engine.Snapshot()
	state, found, err := view.Get(engine.Local, keys.RegionStateKey(child.Id))
	view.Close()
	if err != nil {
		return false, errors.Wrap(err, "read its state")
	}
	self := region.PeerOn(child, r.Store)
	ended := self == nil
	if found {
		known, err := DecodeRegionState(state)
		if err != nil {
			return false, err
		}
		if known.State != raft_serverpb.PeerState_Tombstone {
			return false, nil // it is here already, and further on
		}
		last := region.PeerOn(known.Region, r.Store)
		ended = ended || self.Id <= last.GetId() || region.EpochOf(child).Older(region.EpochOf(known.Region))
	}
	if ended {
		return false, r.clear(child.StartKey, child.EndKey)
	}
	local, applied := InitialState(child, keys.InitialIndex, keys.InitialTerm)
	applied.Floor = parent.floor
	applied.ResetTime = parent.reset
	return true, StageStates(&r.batch, local, applied)
}

// clear removes all rows of clients in [from, to). A crash repeats it: the apply
// index is still before it.
func (r *Round) clear(from, to []byte) error {
	if len(to) == 0 {
		to = nil
	}
	for _, cf := range engine.CFs {
		if cf == engine.Local {
			continue
		}
		if _, err := r.engine.DeleteRange(cf, from, to); err != nil {
			return errors.Wrapf(err, "clear its rows of %s", cf)
		}
	}
	return nil
}
