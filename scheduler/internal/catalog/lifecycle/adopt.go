package lifecycle

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// HeardEnough reports whether a scheduler without the newest catalog has been offered every change
// that took effect. It needs all stores, or, once it has waited for as long as makes a store count as
// disconnected, a majority of each region. REQUIRES: the regions cover all keys.
func HeardEnough(v *cluster.View, heard func(store uint64) bool, waited time.Duration) bool {
	if !slices.ContainsFunc(v.Stores, func(s *cluster.Store) bool { return !s.Removed() && !heard(s.Meta.Id) }) {
		return true
	}
	if waited < cluster.DisconnectedAfter {
		return false
	}
	for r := range v.Regions() {
		if !majority(r, heard) {
			return false
		}
	}
	return true
}

// NextRevision returns the revision of a change. After an adopted revision it is the time in
// milliseconds. That is above all revisions of the lost scheduler, so a store that returns with one
// of them cannot undo the change.
func NextRevision(last uint64, adopted bool, now time.Time) uint64 {
	if adopted {
		return max(last+1, uint64(max(now.UnixMilli(), 0)))
	}
	return last + 1
}

// HighestID returns the highest id of API V2 at which a region begins. It is all that remains of a
// catalog that every store has lost.
func HighestID(v *cluster.View) (id uint32) {
	for r := range v.Regions() {
		if key, ok := mvcc.DecodeKey(r.Meta.StartKey); ok && len(key) == len(keyspace.Raw.Prefix(0)) && keyspace.Raw.Reserved().Contains(key) {
			id = uint32(key[2])<<8 | uint32(key[3])
		}
	}
	return min(id, keyspace.MaxID)
}
