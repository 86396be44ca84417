package heat

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// maxCells limits a layout. The map leaves out the keys after so many regions.
const maxCells = 250_000

// cell is a region, or a range for which no region is known. Such a hole exists for a moment during
// a split, and must not make the map forget the boundary at its start.
type cell struct {
	start  []byte
	region uint64 // 0 in a hole
	empty  bool   // the region is known to hold nothing
}

// cellsOf divides the key space into cells. It returns at least one, and the key at which the last
// one ends.
func cellsOf(v *cluster.View) (cells []cell, end []byte) {
	cells = make([]cell, 0, min(v.Total().Regions, maxCells)+1)
	for r := range v.Regions() {
		if len(cells) >= maxCells {
			return cells, end
		}
		if !bytes.Equal(end, r.Meta.StartKey) {
			cells = append(cells, cell{start: end})
		}
		cells, end = append(cells, cell{r.Meta.StartKey, r.ID(), r.Empty()}), r.Meta.EndKey
	}
	if len(cells) == 0 || len(end) > 0 {
		cells = append(cells, cell{start: end})
	}
	return cells, nil
}

// layout is what the map remembers of the cells.
type layout []mark

type mark struct{ start, region uint64 } // start is a hash

var seed = maphash.MakeSeed()

func layoutOf(cells []cell) layout {
	l := make(layout, len(cells))
	for i, c := range cells {
		l[i] = mark{maphash.Bytes(seed, c.start), c.region}
	}
	return l
}

// extent is the cells from one number to just before another.
type extent struct{ from, to int32 }

func (e extent) width() int32 { return e.to - e.from }

func (e extent) union(o extent) extent { return extent{min(e.from, o.from), max(e.to, o.to)} }

// renumbering holds, for each cell of an old layout, the cells of a new one that contain it. It is
// nil if the layouts are the same.
type renumbering []extent

// renumber relates l to a later layout through the boundaries that both have. If the boundaries
// a b c d become a x d, the order of x and b is unknown, so all three old cells lie in a to d.
func (l layout) renumber(next layout) renumbering {
	if slices.Equal(l, next) {
		return nil
	}
	at := make(map[uint64]int32, len(next))
	for i, m := range next {
		at[m.start] = int32(i)
	}
	r, from, open := make(renumbering, len(l)), int32(0), 0
	closeAt := func(cell int, to int32) {
		for ; open < cell; open++ {
			r[open] = extent{from, to}
		}
		from = to
	}
	for i, m := range l {
		if to := at[m.start]; to > from {
			closeAt(i, to)
		}
	}
	closeAt(len(l), int32(len(next)))
	return r
}

func (r renumbering) apply(e extent) extent {
	if r == nil {
		return e
	}
	return extent{r[e.from].from, r[e.to-1].to}
}
