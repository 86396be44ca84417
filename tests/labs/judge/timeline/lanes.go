package timeline

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Widths, in pixels.
const (
	timeWidth    = 84
	laneWidth    = 88 // at least
	laneGap      = 44 // at least, between the stripes of two lanes
	stripeWidth  = 18
	narrowStripe = 4
	stripesWidth = 480 // of all lanes together; more stripes get narrower
	letterWidth  = 7
)

// lane is the column of a node. Its stripes lie between Left and Right.
type lane struct {
	Name                string
	Left, Middle, Right int
	Index               int
	groups              []string
}

func (l lane) Width() int { return l.Right - l.Left }

// columns is the horizontal layout of a page.
type columns struct {
	Lanes  map[string]*lane
	Width  int
	stripe int // the width of one
}

// newColumns makes room for each lane and stripe that the end of a run shows.
func newColumns(r *run) columns {
	c, stripes := columns{Lanes: map[string]*lane{}}, maps.Clone(r.first.stripes)
	mention := func(name string) {
		if c.Lanes[name] == nil && name != "" {
			c.Lanes[name] = &lane{Name: name}
		}
	}
	for name := range r.first.down {
		mention(name)
	}
	for _, e := range r.events {
		mention(e.Lane)
		mention(e.To)
		if e.Kind == changed {
			stripes[stripe{e.Lane, e.Group}] = standing{}
		}
	}
	for at := range stripes {
		if mention(at.lane); at.lane != "" {
			c.Lanes[at.lane].groups = append(c.Lanes[at.lane].groups, at.group)
		}
	}
	c.stripe = max(narrowStripe, min(stripeWidth, stripesWidth/max(1, len(stripes))))
	if r.clock != "" {
		c.Width = timeWidth
	}
	for i, name := range slices.SortedFunc(maps.Keys(c.Lanes), byNumber) {
		l := c.Lanes[name]
		slices.SortFunc(l.groups, byNumber)
		inner := max(narrowStripe, len(l.groups)*c.stripe)
		outer := max(laneWidth, inner+laneGap, (len(name)+4)*letterWidth)
		l.Index, l.Left, l.Middle = i, c.Width+(outer-inner)/2, c.Width+outer/2
		l.Right = l.Left + inner
		c.Width += outer
	}
	return c
}

// byNumber orders names so that "store 9" comes before "store 10".
func byNumber(a, b string) int {
	const digits = "0123456789"
	return cmp.Or(cmp.Compare(strings.TrimRight(a, digits), strings.TrimRight(b, digits)), len(a)-len(b), cmp.Compare(a, b))
}
