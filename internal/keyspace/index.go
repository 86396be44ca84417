package keyspace

import (
	"bytes"
	"iter"
	"slices"
	"sort"
)

// Place says whom a range of keys belongs to. The zero value is outside all keyspaces.
type Place struct {
	Keyspace *Keyspace // nil if there is none; never in the state Creating or Tombstone
	Mode     Mode      // of the range of API V2 that it is in, from the step Closed on; otherwise 0
}

// Index finds the keyspaces of keys and regions in one catalog. It is never changed.
type Index struct {
	*Catalog
	spans  []span   // in order; they cover all keys
	bounds [][]byte // sorted
}

// A span ends where the next begins.
type span struct {
	key, bound []byte // its start, as a key and as a bound of regions
	place      Place
}

// NewIndex returns the index of a valid catalog, which must not be changed afterwards.
func NewIndex(c *Catalog) *Index {
	x, starts := &Index{Catalog: c}, [][]byte{nil}
	for _, m := range []Mode{Raw, Txn} {
		if r := m.Reserved(); c.Reservation != Unreserved {
			starts = append(starts, r.Start, r.End)
		}
	}
	owners := make(map[string]*Keyspace)
	for i := range c.Keyspaces {
		k := &c.Keyspaces[i]
		if k.State == Tombstone {
			continue
		}
		for _, r := range k.Ranges() {
			starts = append(starts, r.Start, r.End)
			if k.State != Creating {
				owners[string(r.Start)] = k
			}
		}
	}
	slices.SortFunc(starts, bytes.Compare)
	for i, key := range slices.CompactFunc(starts, bytes.Equal) {
		next := span{key, c.Bound(key), Place{owners[string(key)], c.modeOf(key)}}
		if i > 0 {
			x.bounds = append(x.bounds, next.bound)
		}
		if i == 0 || next.place != x.spans[len(x.spans)-1].place {
			x.spans = append(x.spans, next)
		}
	}
	return x
}

func (c *Catalog) modeOf(key []byte) Mode {
	for _, m := range []Mode{Raw, Txn} {
		if (c.Reservation == Closed || c.Reservation == Reserved) && m.Reserved().Contains(key) {
			return m
		}
	}
	return 0
}

// Bounds returns, in order, the bounds at which regions must be split and must not be merged. They
// include those of a reservation or a keyspace that is not complete yet.
func (x *Index) Bounds() [][]byte { return x.bounds }

// IsBound reports whether Bounds has a bound.
func (x *Index) IsBound(bound []byte) bool {
	_, found := slices.BinarySearchFunc(x.bounds, bound, bytes.Compare)
	return found
}

// OfRegion returns the place in which a region starts, and whether all of the region is there.
func (x *Index) OfRegion(start, end []byte) (p Place, within bool) {
	next := x.spanOfBound(start) + 1
	return x.spans[next-1].place, next == len(x.spans) || len(end) > 0 && bytes.Compare(end, x.spans[next].bound) <= 0
}

// OfKey returns the place of a key as clients send it.
func (x *Index) OfKey(key []byte) Place { return x.spans[x.spanOf(key)].place }

func (x *Index) spanOf(key []byte) int {
	return sort.Search(len(x.spans), func(i int) bool { return bytes.Compare(x.spans[i].key, key) > 0 }) - 1
}

// Parts cuts a range where its place changes, and yields the parts in order.
func (x *Index) Parts(r Range) iter.Seq2[Range, Place] {
	return func(yield func(Range, Place) bool) {
		for i, rest := x.spanOf(r.Start), r; rest.Contains(rest.Start); i++ {
			if i+1 == len(x.spans) || !rest.Contains(x.spans[i+1].key) {
				yield(rest, x.spans[i].place)
				return
			}
			if !yield(Range{rest.Start, x.spans[i+1].key}, x.spans[i].place) {
				return
			}
			rest.Start = x.spans[i+1].key
		}
	}
}
