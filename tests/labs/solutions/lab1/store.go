package lab1

import (
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab1"
)

// Store implements suite.Store, whose comments state the rules. Only Snapshot and Write need the
// engine; the raw operations are built on those two.
//
//lab:given
type Store struct {
	engine engine.Engine // safe for concurrent use
	region *metapb.Region
	swaps  sync.Mutex // for CompareAndSwap
}

// New returns a store for a region.
//
//lab:given
func New(e engine.Engine, r *metapb.Region) suite.Store { return &Store{engine: e, region: r} }

// Snapshot returns a view of the engine, which the caller closes. It rejects a ref whose Region is
// not the id of s.region with a *region.NotFound, and a ref whose Epoch.Version is not that of
// s.region with a *region.EpochNotMatch that has s.region in Current.
//
//lab:gap 1.1
func (s *Store) Snapshot(ref region.Ref) (engine.Snapshot, error) {
	if err := s.checkRef(ref); err != nil {
		return nil, err
	}
	return s.engine.Snapshot(), nil
}

// Write applies a batch atomically. It rejects the same refs as Snapshot, and rejects the whole
// batch with a *region.KeyNotInRegion if any of its keys is outside the region.
//
//lab:gap 1.1
func (s *Store) Write(ref region.Ref, batch *engine.Batch) error {
	if err := s.checkRef(ref); err != nil {
		return err
	}
	for _, op := range batch.Ops() {
		if err := s.checkKey(op.Key); err != nil {
			return err
		}
	}
	_, err := s.engine.Write(batch)
	return err
}

func (s *Store) checkRef(ref region.Ref) error {
	if ref.Region != s.region.Id {
		return &region.NotFound{Region: ref.Region}
	}
	if ref.Epoch.Version != s.region.RegionEpoch.Version {
		return &region.EpochNotMatch{Region: ref.Region, Asked: ref.Epoch, Current: []*metapb.Region{s.region}}
	}
	return nil
}

func (s *Store) checkKey(key []byte) error {
	if !region.Contains(s.region, key) {
		return &region.KeyNotInRegion{Key: key, Region: s.region}
	}
	return nil
}
