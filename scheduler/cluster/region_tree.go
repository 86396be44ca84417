package cluster

import (
	"bytes"
	"fmt"

	"github.com/google/btree"
	"github.com/pingcap/kvproto/pkg/metapb"
)

// regionTree holds regions that do not overlap, by id and in the order of keys, and counts
// the replicas and leaders of each store. It is not safe for concurrent use.
type regionTree struct {
	byID  map[uint64]*Region
	byKey *btree.BTreeG[*Region]
	tally map[uint64]*Tally // by store
}

func newRegionTree() *regionTree {
	less := func(a, b *Region) bool { return bytes.Compare(a.Meta.StartKey, b.Meta.StartKey) < 0 }
	return &regionTree{byID: make(map[uint64]*Region), byKey: btree.NewG(32, less), tally: make(map[uint64]*Tally)}
}

// put inserts a region and returns the outdated regions that it replaced. It fails if the
// region is older than the tree's contents.
func (t *regionTree) put(r *Region) (gone []*Region, err error) {
	if err := t.checkOwn(r); err != nil {
		return nil, err
	}
	overlapped := t.overlapping(r)
	for _, o := range overlapped {
		if o.ID() != r.ID() && o.version() >= r.version() {
			return nil, &StaleRegion{Region: r.ID(), Why: fmt.Sprintf(
				"region %d has version %d in this range, the report has %d", o.ID(), o.version(), r.version())}
		}
	}
	for _, o := range overlapped {
		t.remove(o)
		if o.ID() != r.ID() {
			gone = append(gone, o)
		}
	}
	if old := t.byID[r.ID()]; old != nil {
		t.remove(old) // its old range does not overlap the new one
	}
	t.byID[r.ID()] = r
	t.byKey.ReplaceOrInsert(r)
	t.count(r, 1)
	return gone, nil
}

// checkOwn compares a report with the tree's entry for the same region.
func (t *regionTree) checkOwn(r *Region) error {
	old := t.byID[r.ID()]
	stale := func(format string, args ...any) error {
		return &StaleRegion{Region: r.ID(), Why: fmt.Sprintf(format, args...)}
	}
	switch {
	case old == nil:
		return nil
	case r.version() < old.version() || r.confVer() < old.confVer():
		return stale("epoch %d/%d is behind %d/%d", r.confVer(), r.version(), old.confVer(), old.version())
	case r.Term != 0 && r.Term < old.Term:
		return stale("term %d is behind %d", r.Term, old.Term)
	case r.version() == old.version() && !sameRange(r.Meta, old.Meta):
		return &BadRegion{Region: r.ID(), Why: fmt.Sprintf("version %d with another range", r.version())}
	case r.confVer() == old.confVer() && !samePeers(r.Meta, old.Meta):
		return &BadRegion{Region: r.ID(), Why: fmt.Sprintf("conf version %d with other peers", r.confVer())}
	}
	return nil
}

func (t *regionTree) remove(r *Region) {
	t.byKey.Delete(r)
	delete(t.byID, r.ID())
	t.count(r, -1)
}

func (t *regionTree) count(r *Region, by int) {
	for _, p := range r.Meta.Peers {
		l := t.tally[p.StoreId]
		if l == nil {
			l = new(Tally)
			t.tally[p.StoreId] = l
		}
		l.Regions += by
		if p.StoreId == r.Leader.GetStoreId() {
			l.Leaders += by
		}
	}
}

// at returns the region that holds key, nil in a gap.
func (t *regionTree) at(key []byte) *Region {
	if r := t.atOrBefore(key); r != nil && !r.endsBefore(key) {
		return r
	}
	return nil
}

// atOrBefore returns the last region that starts at or before key.
func (t *regionTree) atOrBefore(key []byte) (found *Region) {
	t.byKey.DescendLessOrEqual(pivot(key), func(r *Region) bool {
		found = r
		return false
	})
	return found
}

// before returns the region before the one that holds key, or nil if either is unknown.
func (t *regionTree) before(key []byte) *Region {
	r := t.at(key)
	if r == nil || len(r.Meta.StartKey) == 0 {
		return nil
	}
	var left *Region
	t.byKey.DescendLessOrEqual(r, func(x *Region) bool {
		if x == r {
			return true
		}
		left = x
		return false
	})
	if left == nil || !bytes.Equal(left.Meta.EndKey, r.Meta.StartKey) {
		return nil
	}
	return left
}

// scan implements Cluster.Scan.
func (t *regionTree) scan(start, end []byte, limit int) (found []*Region) {
	if len(end) > 0 && bytes.Compare(start, end) >= 0 {
		return nil
	}
	from := pivot(start)
	if r := t.at(start); r != nil {
		from = r
	}
	t.byKey.AscendGreaterOrEqual(from, func(r *Region) bool {
		if len(end) > 0 && bytes.Compare(r.Meta.StartKey, end) >= 0 {
			return false
		}
		found = append(found, r)
		return limit <= 0 || len(found) < limit
	})
	return found
}

func (t *regionTree) overlapping(r *Region) []*Region {
	return t.scan(r.Meta.StartKey, r.Meta.EndKey, 0)
}

func pivot(key []byte) *Region { return &Region{Meta: &metapb.Region{StartKey: key}} }
