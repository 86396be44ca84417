package backup

import (
	"bytes"
	"slices"
	"sort"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

// area is a range of one kind of keys, which lies in one keyspace or outside all. Its keys begin
// with their keyspace's prefix, as do all keys in this package. If an id ends in 0xff, the keyspace's
// regions also hold one shorter key, which is in no area.
type area struct {
	keyspace.Range
	Transactional bool
	Keyspace      string `json:",omitempty"`
	ID            uint32 `json:",omitempty"` // of the keyspace
	V2            bool   `json:",omitempty"`
}

// areas are sorted, and do not overlap.
type areas []area

// from returns the areas that end after a key.
func (all areas) from(key []byte) areas {
	return all[sort.Search(len(all), func(i int) bool { return within(key, nil, all[i].End) }):]
}

// find returns the area that contains a key.
func (all areas) find(key []byte) (area, bool) {
	if rest := all.from(key); len(rest) > 0 && rest[0].Contains(key) {
		return rest[0], true
	}
	return area{}, false
}

// clip returns what the areas have of a range.
func (all areas) clip(r keyspace.Range) (clipped areas) {
	for _, a := range all.from(r.Start) {
		if !a.Overlaps(r) {
			break
		}
		a.Start, a.End = maxKey(a.Start, r.Start), minEnd(a.End, r.End)
		clipped = append(clipped, a)
	}
	return clipped
}

// ofV1 returns the areas that V1 clients see.
func (all areas) ofV1() areas {
	return slices.DeleteFunc(slices.Clone(all), func(a area) bool { return a.V2 })
}

// outside returns the areas that are in no keyspace.
func (all areas) outside() areas {
	return slices.DeleteFunc(slices.Clone(all), func(a area) bool { return a.Keyspace != "" })
}

// exists reports whether k is a keyspace whose creation has ended, and whose deletion has not begun.
func exists(k *keyspace.Keyspace) bool {
	return k != nil && (k.State == keyspace.Enabled || k.State == keyspace.Disabled)
}

// droppedFrom reports whether the area's keyspace no longer exists in a later catalog.
func (a area) droppedFrom(c *keyspace.Catalog) bool {
	return a.Keyspace != "" && !exists(c.WithID(a.ID))
}

// clusterAreas returns all areas in which a cluster can keep keys.
func clusterAreas(c *keyspace.Catalog, transactional bool) (all areas) {
	for r, place := range keyspace.NewIndex(c).Parts(keyspace.Range{}) {
		switch k := place.Keyspace; {
		case exists(k):
			all = append(all, area{keyspace.PrefixRange(r.Start), transactional && place.Mode != keyspace.Raw, k.Name, k.ID, k.V2()})
		case k == nil && (place.Mode == 0 || c.Reservation != keyspace.Reserved):
			all = append(all, area{Range: r, Transactional: transactional})
		}
	}
	return all
}

// keyspaceAreas returns the keys of a keyspace that its users see with a prefix, in one area for each mode.
func keyspaceAreas(c *keyspace.Catalog, k *keyspace.Keyspace, prefix []byte) (all areas) {
	for _, r := range k.Ranges() {
		raw := c.Kind == kind.Raw || k.V2() && keyspace.Raw.Reserved().Contains(r.Start)
		all = append(all, area{keyspace.PrefixRange(slices.Concat(r.Start, prefix)), !raw, k.Name, k.ID, k.V2()})
	}
	return all
}

// backupAreas returns the areas of a backup, whose keyspace and prefix may each be empty.
func backupAreas(c *keyspace.Catalog, transactional bool, name string, prefix []byte) areas {
	switch k := c.Named(name); {
	case name == "" && len(prefix) == 0:
		return clusterAreas(c, transactional)
	case name == "":
		return clusterAreas(c, transactional).ofV1().clip(keyspace.PrefixRange(prefix))
	case exists(k):
		return keyspaceAreas(c, k, prefix)
	}
	return nil
}

// within reports whether a key is in [from, to). An empty to is no bound.
func within(key, from, to []byte) bool { return keyspace.Range{Start: from, End: to}.Contains(key) }

func maxKey(a, b []byte) []byte {
	if bytes.Compare(a, b) > 0 {
		return a
	}
	return b
}

// minEnd returns the lower of two ends. An empty end is no bound.
func minEnd(a, b []byte) []byte {
	if len(a) > 0 && within(a, nil, b) {
		return a
	}
	return b
}
