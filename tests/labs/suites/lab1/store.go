package lab1

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Store serves one region from an engine, which it shares with the neighbouring regions.
//
// These rules hold for all methods:
//   - They may be called from several goroutines at once.
//   - A ref with another region's id gets a *region.NotFound. A ref with another Epoch.Version
//     gets a *region.EpochNotMatch, whose Current holds the region. The rest of a ref does not matter.
//   - A key outside the region gets a *region.KeyNotInRegion. A rejected call changes nothing.
//   - An error of the engine is returned, and may be wrapped.
//   - A call closes the iterators and then the snapshots that it opens, except the one it returns.
//   - The caller owns its arguments and the results, and may overwrite them after the call.
type Store interface {
	// Raw operations and transactions need only these two. See kv/backend for the product's.

	// Snapshot returns a view of the whole engine that shows all earlier writes, and no later one.
	// The caller closes it.
	Snapshot(ref region.Ref) (engine.Snapshot, error)

	// Write applies a batch atomically, whatever its column families. It need not flush the engine.
	Write(ref region.Ref, batch *engine.Batch) error

	// Raw operations. They keep their keys in the family engine.Raw. A key is never empty.

	// Get returns the value of a key, and reports whether the key exists. A value may be empty.
	Get(ref region.Ref, key []byte) (value []byte, found bool, err error)

	// Put sets the value of a key.
	Put(ref region.Ref, key, value []byte) error

	// Delete removes a key, which need not exist.
	Delete(ref region.Ref, key []byte) error

	// Scan returns the region's first limit pairs in [start, end), in key order; none if limit is 0.
	// Start must be in the region. End may lie beyond it, and an empty end means no upper bound.
	// Any other end at or before start gives no pairs.
	Scan(ref region.Ref, start, end []byte, limit int) ([]Pair, error)

	// DeleteRange removes the keys in [start, end). Start must be in the region, and so must end
	// (region.ContainsEnd): a caller must not take a partial deletion for a complete one.
	DeleteRange(ref region.Ref, start, end []byte) error

	// CompareAndSwap sets the value of a key if it is now previous, and reports whether it did.
	// A nil previous means that the key must not exist; an empty one is the empty value.
	// No other CompareAndSwap of the key comes between the comparison and the write.
	CompareAndSwap(ref region.Ref, key, previous, value []byte) (swapped bool, err error)
}

// New returns a store for a region, which never changes. The engine may already hold its data.
type New func(e engine.Engine, r *metapb.Region) Store

// Pair is a key and its value.
type Pair struct{ Key, Value []byte }
