package txn

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// maxTS bounds the timestamps of the reads that this store has served. The commit times and reset
// times that the store calculates are above it.
//
// A client's timestamp may be ahead of the scheduler (see times), and a commit above it is then
// invisible to the next transaction. So each keyspace has its own max_ts, and an application can
// disturb only itself.
//
// A request raises the max_ts of every keyspace that its region touches, whatever keys it names.
// That covers all that it can read, because no request leaves its region. The keys would be the wrong
// measure: a scan without an end names all later keyspaces, although its client may not read them.
type maxTS struct {
	// store applies to all keys. It takes the timestamps that the store itself gets from the
	// scheduler, which are never ahead. It takes those of clients only if there are no keyspaces.
	store *memlock.Table

	keyspaces *keyspaceTimes
	region    func(id uint64) *metapb.Region // Options.Region
}

// of returns the max_ts of the encoded keys in [from, to); an empty to is the end.
func (m *maxTS) of(from, to []byte) uint64 {
	return max(m.store.LargestRead(), m.keyspaces.max(from, to))
}

// raise records a read of a region.
func (m *maxTS) raise(r *metapb.Region, at uint64) {
	if !m.keyspaces.hasKeyspaces() {
		m.store.RaiseRead(at)
		return
	}
	m.keyspaces.raise(r.StartKey, r.EndKey, at)
}

// tryRaise is raise for a read that has no view yet. The version identifies the bounds of the
// region, and the read fails unless its view has that version too. If tryRaise cannot tell those
// bounds, it records nothing and returns false.
func (m *maxTS) tryRaise(id, version, at uint64) bool {
	if !m.keyspaces.hasKeyspaces() {
		m.store.RaiseRead(at)
		return true
	}

	r := m.region(id)
	if r == nil || r.RegionEpoch.GetVersion() != version {
		return false
	}
	m.keyspaces.raise(r.StartKey, r.EndKey, at)
	return true
}

// noteRead validates and records the timestamp of a read.
func (kv *KV) noteRead(ctx context.Context, ref region.Ref, at uint64) error {
	if at == percolator.Newest {
		return nil
	}
	if err := kv.times.check(ctx, at); err != nil {
		return err
	}
	return kv.raiseMaxTS(ctx, ref, at)
}

// raiseMaxTS records the timestamp of a read that has no view yet, or returns a store error.
func (kv *KV) raiseMaxTS(ctx context.Context, ref region.Ref, at uint64) error {
	if kv.maxTS.tryRaise(ref.Region, ref.Epoch.Version, at) {
		return nil
	}

	// Usually the request is outdated, and the backend has the error for its client. But the
	// replica may also have reached the request's version just now.
	view, err := kv.backend.Snapshot(ctx, onLeader(ref), backend.Read{})
	if err != nil {
		return err
	}
	defer view.Close()
	kv.maxTS.raise(view.Region(), at)
	return nil
}
