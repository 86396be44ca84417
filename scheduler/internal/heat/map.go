package heat

import (
	"cmp"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Measure is a kind of traffic.
type Measure int

// The measures.
const (
	Reads Measure = iota
	Writes
	ReadBytes
	WrittenBytes
	measures
)

// Rates holds a rate per second for each measure.
type Rates [measures]float32

func (r *Rates) add(other Rates) {
	for m := range r {
		r[m] += other[m]
	}
}

// Traffic is the traffic of a region on one store.
type Traffic struct {
	Region uint64
	Rates  Rates
}

// A column has at most maxSpans spans of 24 bytes. If more regions have traffic, the busiest ones by
// each measure keep their own spans, and the others share spans with their neighbours.
const (
	busiest  = 128
	shared   = 512
	maxSpans = int(measures)*busiest + shared
)

// span is the traffic in a range of cells. Spans may overlap.
type span struct {
	extent
	rates Rates
}

// column is the traffic of one step.
type column struct {
	step  int64
	known bool
	spans []span
}

// Map holds the columns of the newest steps.
type Map struct {
	layout  layout
	columns []column // a ring, by step
}

// New returns a map that keeps so many steps.
func New(steps int) *Map { return &Map{columns: make([]column, steps)} }

func (m *Map) column(step int64) *column { return &m.columns[uint64(step)%uint64(len(m.columns))] }

// Record adds a step, at whose end the regions were those of v. If known is false, it is a gap.
func (m *Map) Record(step int64, v *cluster.View, traffic []Traffic, known bool) {
	cells, _ := cellsOf(v)
	next := layoutOf(cells)
	moved := m.layout.renumber(next)
	if moved != nil {
		for _, c := range m.columns {
			for i := range c.spans {
				c.spans[i].extent = moved.apply(c.spans[i].extent)
			}
		}
	}
	c := column{step: step, known: known}
	if known && len(traffic) > 0 {
		c.spans = condense(locate(traffic, m.layout, next, moved), len(next))
	}
	*m.column(step), m.layout = c, next
}

// locate returns a span for each known region with traffic. A region that has split during the step
// may have had its traffic in any of the parts, so its span covers its old range too.
func locate(traffic []Traffic, old, next layout, moved renumbering) []span {
	spans, of := make([]span, 0, len(traffic)), make(map[uint64]int, len(traffic))
	for _, t := range traffic {
		i, listed := of[t.Region]
		if !listed {
			i, of[t.Region], spans = len(spans), len(spans), append(spans, span{extent: extent{from: int32(len(next))}})
		}
		spans[i].rates.add(t.Rates)
	}
	delete(of, 0)
	cover := func(l layout, r renumbering) {
		for at, m := range l {
			if i, listed := of[m.region]; listed {
				spans[i].extent = spans[i].union(r.apply(extent{int32(at), int32(at + 1)}))
			}
		}
	}
	cover(next, nil)
	if moved != nil {
		cover(old, moved)
	}
	return slices.DeleteFunc(spans, func(s span) bool { return s.width() <= 0 })
}

// condense returns at most maxSpans spans with the same total, in a slice without spare memory.
func condense(spans []span, cells int) []span {
	if len(spans) <= maxSpans {
		return append(make([]span, 0, len(spans)), spans...)
	}
	kept := make([]span, 0, maxSpans)
	for m := range measures {
		slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(b.rates[m], a.rates[m]) })
		kept, spans = append(kept, spans[:busiest]...), spans[busiest:]
	}
	var groups [shared]span
	for _, s := range spans {
		g := &groups[int(s.from)*shared/cells]
		if g.width() == 0 {
			g.extent = s.extent
		}
		g.extent = g.union(s.extent)
		g.rates.add(s.rates)
	}
	return append(kept, slices.DeleteFunc(groups[:], func(g span) bool { return g.width() == 0 })...)
}
