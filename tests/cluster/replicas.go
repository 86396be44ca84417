package cluster

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"path/filepath"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
)

// A Replica is what a stopped store has of one region.
type Replica struct {
	Store   string
	Region  *metapb.Region
	Removed bool // it has applied its own removal, and gets no more writes
	Rows    int
	Locks   int               // the rows that are locks of transactions
	Sum     [sha256.Size]byte // over all rows of all families
}

// shape tells replicas apart that need not be equal: one has seen a split or a merge
// that the other has not.
func (r *Replica) shape() string {
	return fmt.Sprintf("region %d version %d", r.Region.Id, r.Region.GetRegionEpoch().GetVersion())
}

// ReadReplicas opens the data of a store that has been stopped. It is an error if
// ranges of two replicas overlap, or if there is a row outside all of them.
func ReadReplicas(dir, store string) (replicas []Replica, err error) {
	e, err := openStopped(filepath.Join(dir, store))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store, err)
	}
	defer func() { err = errors.Join(err, e.Close()) }()
	view := e.Snapshot()
	defer view.Close()
	regions, removed, err := liveRegions(view)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store, err)
	}
	replicas, err = readRows(view, regions)
	for i := range replicas {
		replicas[i].Store, replicas[i].Removed = store, removed[replicas[i].Region.Id]
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", store, err)
	}
	return replicas, err
}

func openStopped(storeDir string) (engine.Engine, error) {
	dir := filepath.Join(storeDir, "data")
	if node.EngineOf(storeDir) == node.Badger {
		return badgerdb.Open(dir, badgerdb.Options{})
	}
	return pebbledb.Open(dir, pebbledb.Options{})
}

// liveRegions are the regions with data here, in the order of their keys, and the ids of
// those whose replica waits to be destroyed.
func liveRegions(view engine.Snapshot) (regions []*metapb.Region, removed map[uint64]bool, err error) {
	removed = map[uint64]bool{}
	from, to := keys.Regions()
	err = walk(view, engine.Local, from, to, func(key, value []byte) error {
		id, kind, ok := keys.ParseRegion(key)
		if !ok || kind != keys.RegionState {
			return nil
		}
		state, err := apply.DecodeRegionState(bytes.Clone(value)) // it keeps parts of it
		if err != nil {
			return fmt.Errorf("region %d: %w", id, err)
		}
		if state.State != raft_serverpb.PeerState_Tombstone {
			regions, removed[id] = append(regions, state.Region), len(state.RemovedRecords) > 0
		}
		return nil
	})
	slices.SortFunc(regions, func(a, b *metapb.Region) int { return bytes.Compare(a.StartKey, b.StartKey) })
	for i := 1; i < len(regions); i++ {
		if end := regions[i-1].EndKey; len(end) == 0 || bytes.Compare(end, regions[i].StartKey) > 0 {
			err = errors.Join(err, fmt.Errorf("region %d reaches into region %d", regions[i-1].Id, regions[i].Id))
		}
	}
	return regions, removed, err
}

// readRows adds up the rows of each region, and finds those that belong to none.
func readRows(view engine.Snapshot, regions []*metapb.Region) (replicas []Replica, err error) {
	sums := make([]hash.Hash, len(regions))
	for i, r := range regions {
		sums[i], replicas = sha256.New(), append(replicas, Replica{Region: r})
	}
	for _, cf := range engine.CFs {
		if cf == engine.Local {
			continue
		}
		at, orphans := 0, 0
		err = errors.Join(err, walk(view, cf, nil, nil, func(key, value []byte) error {
			for at < len(regions) && len(regions[at].EndKey) > 0 && bytes.Compare(key, regions[at].EndKey) >= 0 {
				at++
			}
			if at == len(regions) || bytes.Compare(key, regions[at].StartKey) < 0 {
				orphans++
				return nil
			}
			replicas[at].Rows++
			if cf == engine.Lock {
				replicas[at].Locks++
			}
			addRow(sums[at], cf, key, value)
			return nil
		}))
		if orphans > 0 {
			err = errors.Join(err, fmt.Errorf("%d rows of family %v are of no region", orphans, cf))
		}
	}
	for i := range replicas {
		sums[i].Sum(replicas[i].Sum[:0])
	}
	return replicas, err
}

func addRow(sum hash.Hash, cf engine.CF, key, value []byte) {
	var head [1 + 4 + 4]byte
	head[0] = byte(cf)
	binary.BigEndian.PutUint32(head[1:], uint32(len(key)))
	binary.BigEndian.PutUint32(head[5:], uint32(len(value)))
	_, _ = sum.Write(head[:]) // a hash takes everything
	_, _ = sum.Write(key)
	_, _ = sum.Write(value)
}

func walk(view engine.Snapshot, cf engine.CF, from, to []byte, visit func(key, value []byte) error) (err error) {
	it := view.Iterator(cf, engine.IterOptions{Lower: from, Upper: to})
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			return err
		}
		if err := visit(it.Key(), value); err != nil {
			return err
		}
	}
	return it.Err()
}

// withoutRemoved leaves out replicas that were removed: those that know it, and those that have
// missed a change of members.
func withoutRemoved(all []Replica) []Replica {
	newest := map[string]uint64{}
	for _, r := range all {
		newest[r.shape()] = max(newest[r.shape()], r.Region.GetRegionEpoch().GetConfVer())
	}
	return slices.DeleteFunc(slices.Clone(all), func(r Replica) bool {
		return r.Removed || r.Region.GetRegionEpoch().GetConfVer() < newest[r.shape()]
	})
}

// CompareReplicas finds replicas of one region and version that differ, and says how
// many there are that had another one to be compared with. It ignores removed replicas.
func CompareReplicas(all []Replica) (compared int, err error) {
	all = withoutRemoved(all)
	slices.SortFunc(all, func(a, b Replica) int {
		return cmp.Or(cmp.Compare(a.shape(), b.shape()), cmp.Compare(a.Store, b.Store))
	})
	for i := 1; i < len(all); i++ {
		a, b := &all[i-1], &all[i]
		if a.shape() != b.shape() {
			continue
		}
		compared++
		if a.Sum != b.Sum {
			err = errors.Join(err, fmt.Errorf("%s: %s has %d rows, %s %d, and they differ (members: %v)",
				a.shape(), a.Store, a.Rows, b.Store, b.Rows, a.Region.Peers))
		}
	}
	return compared, err
}
