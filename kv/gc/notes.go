package gc

import "github.com/flotillakv/flotilla/raftstore/region"

// Region is a replica of this store.
type Region struct {
	Ref     region.Ref
	Leads   bool
	Applied uint64 // index of the log; it changes with every write
}

// note is what the last complete sweep has learned about a region. It stays true on a follower,
// because all replicas apply the same log.
type note struct {
	version uint64 // of the epoch, which a split or a merge changes
	applied uint64 // read before the sweep
	point   uint64 // of the sweep
	next    uint64 // the rows that the sweep saw hold no garbage before this point
	now     uint64 // nor do rows that were written after the sweep began
}

// notes holds the notes of one sweeper, by region id.
type notes map[uint64]note

// due returns the regions that this store leads and that may hold garbage at a point, or at
// their own. It drops the notes of regions that have changed their range or left the store.
func (n *notes) due(regions []Region, common uint64, own map[region.Ref]uint64) (due []Region) {
	kept := make(notes, len(*n))
	for _, r := range regions {
		last, known := (*n)[r.Ref.Region]
		if known = known && last.version == r.Ref.Epoch.Version; known {
			kept[r.Ref.Region] = last
		}
		point := max(common, own[r.Ref])
		if r.Leads && point != 0 && (!known || last.outdated(r, point)) {
			due = append(due, r)
		}
	}
	*n = kept
	return due
}

// outdated reports whether the region may hold garbage at a point.
func (n note) outdated(r Region, point uint64) bool {
	written := r.Applied != n.applied
	return point > n.point && (point >= n.next || written && point >= n.now)
}
