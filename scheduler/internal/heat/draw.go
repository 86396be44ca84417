package heat

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"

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
}

// drawing is a query with its cells.
type drawing struct {
	Query
	m     *Map
	moved renumbering
	shown extent
}

// Draw returns the rows, the end and the columns of a heat map of the regions of v.
func (m *Map) Draw(v *cluster.View, q Query) *admin.Heat {
	cells, end := cellsOf(v)
	d := drawing{Query: q, m: m, moved: m.layout.renumber(layoutOf(cells)), shown: q.extent(cells)}
	if int(d.shown.to) < len(cells) {
		end = cells[d.shown.to].start
	}
	heat, cuts := &admin.Heat{End: showKey(end), Columns: make([][]float64, q.Steps)}, d.cuts()
	rowOf := make([]int, 0, d.shown.width())
	for i, from := range cuts[:len(cuts)-1] {
		in := cells[d.shown.from:][from:cuts[i+1]]
		row := admin.HeatRow{Start: showKey(in[0].start), Cut: len(in[0].start) > maxKeyBytes, Region: in[0].region}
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

// extent returns the cells that q selects, which are at least one.
func (q *Query) extent(cells []cell) extent {
	from, to := sort.Search(len(cells), func(i int) bool { return bytes.Compare(cells[i].start, q.Start) > 0 })-1, len(cells)
	if len(q.End) > 0 {
		to = max(from+1, sort.Search(len(cells), func(i int) bool { return bytes.Compare(cells[i].start, q.End) >= 0 }))
	}
	if q.Regions > 0 {
		to = from + min(to-from, q.Regions)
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
			part := extent{max(whole.from, d.shown.from) - d.shown.from, min(whole.to, d.shown.to) - d.shown.from}
			if rate > 0 && part.width() > 0 && !yield(part, rate/float64(whole.width())) {
				return
			}
		}
	}
}

// cuts returns where the rows begin among the shown cells, and where the last one ends.
func (d *drawing) cuts() []int32 {
	n, rows := d.shown.width(), int32(evenRows)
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
	totals := make([]float64, d.shown.width()+1) // at first, the differences from the cell before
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
