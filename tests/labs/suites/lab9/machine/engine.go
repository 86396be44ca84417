package machine

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/google/btree"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Engine holds the rows of all regions of a store, and a record for each replica. A failure of the
// disk ends the process, so no method returns an error.
type Engine interface {
	// View returns the present content, which later writes do not change. It copies nothing.
	View() View

	// Write makes all changes of a batch at once. It does not wait for the disk: a crash may undo
	// the newest batches, back to the last Sync.
	Write(Batch)

	// Sync makes all earlier batches durable. It is slow.
	Sync()
}

// Replica is the engine's record of this store's part in a region. It is in one of three states:
//
//   - initialized: it has a Region, and the engine has that range's rows as of Applied;
//   - uninitialized: it has only the two ids, and waits for a snapshot;
//   - a tombstone: it has Tombstone and no Region, and stays after its peer was destroyed.
type Replica struct {
	RegionID, PeerID uint64
	Region           *metapb.Region // the descriptor as of Applied
	Applied          Position       // the last applied entry
	Tombstone        bool
}

// Batch is a set of changes to the engine, which are made in the order of the fields.
type Batch struct {
	Clear    *metapb.Region // unless it is nil, all rows in this region's range are deleted
	Ops      []engine.Op
	Replicas []Replica // each replaces the record with its RegionID
}

// View is the content of an engine at one moment. The zero View is empty.
type View struct {
	rows     *btree.BTreeG[engine.Op]
	replicas []Replica // by RegionID
}

// Replica returns the record of a region. If there is none, its PeerID is 0.
func (v View) Replica(region uint64) Replica {
	if at, found := v.find(region); found {
		return v.replicas[at]
	}
	return Replica{RegionID: region}
}

func (v View) find(region uint64) (at int, found bool) {
	return slices.BinarySearchFunc(v.replicas, region, func(r Replica, id uint64) int { return cmp.Compare(r.RegionID, id) })
}

// Replicas returns all records, in the order of their RegionID.
func (v View) Replicas() []Replica { return slices.Clone(v.replicas) }

// Rows returns the rows in a region's range, as puts and in the order of their keys. A key may have
// a row in each column family (engine.CF), which is a table of its own.
func (v View) Rows(r *metapb.Region) iter.Seq[engine.Op] {
	return func(yield func(engine.Op) bool) {
		if v.rows != nil {
			v.rows.AscendGreaterOrEqual(engine.Op{Key: r.StartKey}, func(row engine.Op) bool { return region.Contains(r, row.Key) && yield(row) })
		}
	}
}

// With returns the content after a batch. It is for the implementations of Engine.
func (v View) With(b Batch) View {
	next := View{replicas: v.Replicas()}
	if v.rows != nil {
		next.rows = v.rows.Clone()
	} else {
		next.rows = btree.NewG(8, func(a, b engine.Op) bool { return cmp.Or(bytes.Compare(a.Key, b.Key), cmp.Compare(a.CF, b.CF)) < 0 })
	}
	if b.Clear != nil {
		for row := range v.Rows(b.Clear) {
			next.rows.Delete(row)
		}
	}
	for _, op := range b.Ops {
		if op.Delete {
			next.rows.Delete(op)
		} else {
			next.rows.ReplaceOrInsert(op)
		}
	}
	for _, r := range b.Replicas {
		if at, found := next.find(r.RegionID); found {
			next.replicas[at] = r
		} else {
			next.replicas = slices.Insert(next.replicas, at, r)
		}
	}
	return next
}
