package heat

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// With more than maxRows regions, a map has evenRows rows of equal size. Out of these it cuts the
// regions that have standsOut times the traffic of the others in their row. Each cut adds up to two
// rows.
const (
	maxRows   = 256
	evenRows  = 128
	ownRows   = (maxRows - evenRows) / 2
	standsOut = 4
)

// idleRate is the mean number of requests per second below which an empty region is unused. It is not
// 0, because a backup reads every region.
const idleRate = 1

// maxKeyBytes is how much of a key a map shows.
const maxKeyBytes = 256

// Query selects a part of the map.
type Query struct {
	Measures  []Measure // are added up
	FirstStep int64
	Steps     int

	// The rows begin with the region that holds Start. They end with the last one that begins before
	// End, or after so many Regions. An empty End and 0 Regions are no limits.
	Start, End []byte
	Regions    int

	// SkipUnused leaves out the regions that are empty and idle in the selected steps, such
	// as the unused half of each keyspace. They do not count as Regions.
	SkipUnused bool

	// Mask hides bounds in the result. The rows of a hidden range all begin at its start.
	Mask *keyspace.Mask
}

// drawing is a query with its cells.
type drawing struct {
	Query
	m     *Map
	moved renumbering
	shown []cell
	place []int32 // for each cell and for the end of the last, the number of shown cells before it
}

// Draw returns the rows, the end and the columns of a heat map of the regions of v.
func (m *Map) Draw(v *cluster.View, q Query) *admin.Heat {
	cells, end := cellsOf(v)
	d := drawing{Query: q, m: m, moved: m.layout.renumber(layoutOf(cells))}
	covered := d.choose(cells)
	if int(covered.to) < len(cells) {
		end = cells[covered.to].start
	}
	_, end = q.Mask.Widen(nil, end)
	heat := &admin.Heat{
		Rows: []admin.HeatRow{}, End: showKey(end), Columns: make([][]float64, q.Steps),
		Unused: int(covered.width()) - len(d.shown),
	}

	cuts, rowOf := d.cuts(), make([]int, 0, len(d.shown))
	for i, from := range cuts[:len(cuts)-1] {
		in := d.shown[from:cuts[i+1]]
		start, _ := q.Mask.Widen(in[0].start, nil)
		row := admin.HeatRow{Start: showKey(start), Cut: len(start) > maxKeyBytes, Region: in[0].region}
		for _, c := range in {
			if rowOf = append(rowOf, i); c.region != 0 {
				row.Regions++
			}
		}
		heat.Rows = append(heat.Rows, row)
	}
	for i, c := range d.columns() {
		rates := make([]float64, len(heat.Rows))
		for e, perCell := range d.spans(c) {
			for row := rowOf[e.from]; cuts[row] < e.to; row++ {
				rates[row] += perCell * float64(min(e.to, cuts[row+1])-max(e.from, cuts[row]))
			}
		}
		for row := range rates {
			rates[row] = Round(rates[row])
		}
		heat.Columns[i] = rates
	}
	return heat
}

// choose decides which cells are shown, and returns the range that the map covers.
func (d *drawing) choose(cells []cell) extent {
	within := d.extent(cells)
	if !d.SkipUnused {
		return d.show(cells, within, d.Regions, func(int32) bool { return true })
	}

	// A cell is also used if it has only another kind of traffic, so that all maps have the same rows.
	whole := drawing{Query: d.Query, m: d.m, moved: d.moved}
	whole.Measures = []Measure{Reads, Writes}
	whole.show(cells, within, 0, func(int32) bool { return true })
	totals, idleTotal := whole.totals(), 0.0
	for range d.columns() {
		idleTotal += idleRate
	}

	used := func(i int32) bool { return !cells[i].empty || totals[i-within.from] > idleTotal }
	return d.show(cells, within, d.Regions, used)
}

// show shows the wanted cells of a range, and returns the part of the range in which it has found
// limit cells. 0 is no limit.
func (d *drawing) show(cells []cell, within extent, limit int, wanted func(int32) bool) extent {
	d.place = make([]int32, len(cells)+1)
	for i := range int32(len(cells)) {
		if within.from <= i && i < within.to && wanted(i) {
			d.shown = append(d.shown, cells[i])
			if len(d.shown) == limit {
				within.to = i + 1
			}
		}
		d.place[i+1] = int32(len(d.shown))
	}
	return within
}

// extent returns the cells from Start to End, which are at least one.
func (q *Query) extent(cells []cell) extent {
	from, to := sort.Search(len(cells), func(i int) bool { return bytes.Compare(cells[i].start, q.Start) > 0 })-1, len(cells)
	if len(q.End) > 0 {
		to = max(from+1, sort.Search(len(cells), func(i int) bool { return bytes.Compare(cells[i].start, q.End) >= 0 }))
	}
	return extent{int32(from), int32(to)}
}

// columns yields the selected columns that are no gaps, with their places in the result.
func (d *drawing) columns() iter.Seq2[int, *column] {
	return func(yield func(int, *column) bool) {
		for i := range d.Steps {
			step := d.FirstStep + int64(i)
			if c := d.m.column(step); c.known && c.step == step && !yield(i, c) {
				return
			}
		}
	}
}

// spans yields the shown part of each span, counted from the first shown cell, and its rate per cell.
func (d *drawing) spans(c *column) iter.Seq2[extent, float64] {
	return func(yield func(extent, float64) bool) {
		for i := range c.spans {
			whole, rate := d.moved.apply(c.spans[i].extent), 0.0
			for _, m := range d.Measures {
				rate += float64(c.spans[i].rates[m])
			}
			part := extent{d.place[whole.from], d.place[whole.to]}
			if rate > 0 && part.width() > 0 && !yield(part, rate/float64(whole.width())) {
				return
			}
		}
	}
}

// cuts returns where the rows begin among the shown cells, and where the last one ends.
func (d *drawing) cuts() []int32 {
	n, rows := int32(len(d.shown)), int32(evenRows)
	if n == 0 {
		return []int32{0}
	}
	if n <= maxRows {
		rows = n
	}
	cuts := make([]int32, rows+1)
	for i := range cuts {
		cuts[i] = int32(i) * n / rows
	}
	if rows < n {
		for _, cell := range outstanding(d.totals(), cuts) {
			cuts = append(cuts, cell, cell+1)
		}
		slices.Sort(cuts)
	}
	return slices.Compact(cuts)
}

// totals returns the sum of each shown cell over all selected columns.
func (d *drawing) totals() []float64 {
	totals := make([]float64, len(d.shown)+1) // at first, the differences from the cell before
	for _, c := range d.columns() {
		for e, perCell := range d.spans(c) {
			totals[e.from] += perCell
			totals[e.to] -= perCell
		}
	}
	for i := 1; i < len(totals); i++ {
		totals[i] += totals[i-1]
	}
	return totals
}

// outstanding returns the cells that get their own rows, the busiest first.
func outstanding(totals []float64, cuts []int32) (cells []int32) {
	const noise = 1e-3 // far below one request in a step, and above the rounding errors of totals
	for i, from := range cuts[:len(cuts)-1] {
		row := totals[from:cuts[i+1]]
		usual := slices.Sorted(slices.Values(row))[(len(row)-1)/2]
		for at, total := range row {
			if total > standsOut*usual+noise {
				cells = append(cells, from+int32(at))
			}
		}
	}
	slices.SortStableFunc(cells, func(a, b int32) int { return cmp.Compare(totals[b], totals[a]) })
	return cells[:min(len(cells), ownRows)]
}

func showKey(key []byte) string { return fmt.Sprintf("%X", key[:min(len(key), maxKeyBytes)]) }

// Round returns a rate with three significant digits, which keeps a response short.
func Round(x float64) float64 {
	if x <= 0 {
		return 0
	}
	digits := 2 - int(math.Floor(math.Log10(x)))
	if digits < 0 { // only whole powers of ten are exact
		return math.Round(x/math.Pow10(-digits)) * math.Pow10(-digits)
	}
	return math.Round(x*math.Pow10(digits)) / math.Pow10(digits)
}
