package area

import (
	"bytes"
	"slices"
	"sort"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Area is a range of one kind of keys, which lies in one keyspace or outside all. Its keys begin
// with their keyspace's prefix, as do all keys of a backup. If an id ends in 0xff, the keyspace's
// regions also hold one shorter key, which is in no area.
type Area struct {
	keyspace.Range
	Transactional bool
	Keyspace      string `json:",omitempty"`
	ID            uint32 `json:",omitempty"` // of the keyspace
	V2            bool   `json:",omitempty"`
}

// List holds areas that are sorted, and do not overlap.
type List []Area

// from returns the areas that end after a key.
func (all List) from(key []byte) List {
	return all[sort.Search(len(all), func(i int) bool { return Within(key, nil, all[i].End) }):]
}

// Find returns the area that contains a key.
func (all List) Find(key []byte) (Area, bool) {
	if rest := all.from(key); len(rest) > 0 && rest[0].Contains(key) {
		return rest[0], true
	}
	return Area{}, false
}

// Clip returns what the areas have of a range.
func (all List) Clip(r keyspace.Range) (clipped List) {
	for _, a := range all.from(r.Start) {
		if !a.Overlaps(r) {
			break
		}
		a.Start, a.End = MaxKey(a.Start, r.Start), MinEnd(a.End, r.End)
		clipped = append(clipped, a)
	}
	return clipped
}

// OfV1 returns the areas that V1 clients see.
func (all List) OfV1() List {
	return slices.DeleteFunc(slices.Clone(all), func(a Area) bool { return a.V2 })
}

// Outside returns the areas that are in no keyspace.
func (all List) Outside() List {
	return slices.DeleteFunc(slices.Clone(all), func(a Area) bool { return a.Keyspace != "" })
}

// Exists reports whether k is a keyspace whose creation has ended, and whose deletion has not begun.
func Exists(k *keyspace.Keyspace) bool {
	return k != nil && (k.State == keyspace.Enabled || k.State == keyspace.Disabled)
}

// DroppedFrom reports whether the area's keyspace no longer exists in a later catalog.
func (a Area) DroppedFrom(c *keyspace.Catalog) bool {
	return a.Keyspace != "" && !Exists(c.WithID(a.ID))
}

// OfCluster returns all areas in which a cluster can keep keys.
func OfCluster(c *keyspace.Catalog, transactional bool) (all List) {
	for r, place := range keyspace.NewIndex(c).Parts(keyspace.Range{}) {
		switch k := place.Keyspace; {
		case Exists(k) && k.CheckMode(place.Mode) == nil:
			all = append(all, Area{keyspace.PrefixRange(r.Start), transactional && place.Mode != keyspace.Raw, k.Name, k.ID, k.V2()})
		case k == nil && (place.Mode == 0 || c.Reservation != keyspace.Reserved):
			all = append(all, Area{Range: r, Transactional: transactional})
		}
	}
	return all
}

// OfKeyspace returns the keys of a keyspace that its users see with a prefix, in one area for each mode
// that its kind allows.
func OfKeyspace(c *keyspace.Catalog, k *keyspace.Keyspace, prefix []byte) (all List) {
	for _, r := range k.Ranges() {
		raw := c.Kind == kind.Raw || k.V2() && keyspace.Raw.Reserved().Contains(r.Start)
		if k.Kind != "" && raw != (k.Kind == kind.Raw) {
			continue
		}
		all = append(all, Area{keyspace.PrefixRange(slices.Concat(r.Start, prefix)), !raw, k.Name, k.ID, k.V2()})
	}
	return all
}

// OfBackup returns the areas of a backup, whose keyspace and prefix may each be empty.
func OfBackup(c *keyspace.Catalog, transactional bool, name string, prefix []byte) List {
	switch k := c.Named(name); {
	case name == "" && len(prefix) == 0:
		return OfCluster(c, transactional)
	case name == "":
		return OfCluster(c, transactional).OfV1().Clip(keyspace.PrefixRange(prefix))
	case Exists(k):
		return OfKeyspace(c, k, prefix)
	}
	return nil
}

// Within reports whether a key is in [from, to). An empty to is no bound.
func Within(key, from, to []byte) bool { return keyspace.Range{Start: from, End: to}.Contains(key) }

func MaxKey(a, b []byte) []byte {
	if bytes.Compare(a, b) > 0 {
		return a
	}
	return b
}

// MinEnd returns the lower of two ends. An empty end is no bound.
func MinEnd(a, b []byte) []byte {
	if len(a) > 0 && Within(a, nil, b) {
		return a
	}
	return b
}

// Separator returns the shortest prefix of b that is greater than a. REQUIRES: a < b.
func Separator(a, b []byte) []byte {
	n := 0
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return b[:n+1]
}
