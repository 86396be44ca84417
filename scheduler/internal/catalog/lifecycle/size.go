package lifecycle

import (
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Size is the sum of a keyspace's regions: one replica, with old versions.
type Size struct {
	Bytes, Keys uint64
	Regions     int
	Known       bool // every region has reported its size; otherwise Bytes is at least the last known size
}

// Measure returns the size of each keyspace that has regions, given the last known bytes.
func Measure(x *keyspace.Index, v *cluster.View, last map[uint32]uint64) map[uint32]Size {
	sizes, w := make(map[uint32]Size), World{Index: x, View: v}
	for i := range x.Keyspaces {
		k := &x.Keyspaces[i]
		if k.State == keyspace.Creating || k.State == keyspace.Tombstone {
			continue
		}
		regions, covered := w.regions(k.Ranges())
		s := Size{Known: covered}
		for _, r := range regions {
			_, within := x.OfRegion(r.Meta.StartKey, r.Meta.EndKey)
			if size, keys := r.Contents(); within {
				s.Bytes, s.Keys, s.Regions = s.Bytes+size, s.Keys+keys, s.Regions+1
			}
			s.Known = s.Known && within && r.ApproximateSize > 0
		}
		if !s.Known {
			s.Bytes = max(s.Bytes, last[k.ID])
		}
		sizes[k.ID] = s
	}
	return sizes
}

// full reports whether a keyspace must refuse puts: from above its quota until it is below 95 %.
func full(k *keyspace.Keyspace, s Size) bool {
	quota := k.Quota.Bytes
	return quota > 0 && (s.Bytes > quota || k.Full && (!s.Known || s.Bytes >= quota-quota/20))
}
