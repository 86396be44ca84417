package timeline

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	rowHeight  = 20 // in pixels, as in page.html
	lostLength = 30 // of the arrow of a message that does not arrive
	longRows   = 30 // a longer arrow is faint, and its row has a link to its beginning
)

// drawing is the layout of a run: time runs down, one row for each event.
type drawing struct {
	columns
	Rows  []row
	Bands []*band

	time  string           // of the last row
	open  map[stripe]*band // the bands that reach the last row
	down  map[string]*band
	sends map[uint64]int // by message: the height at which it left
}

// row is an event, as text and as a mark on the lanes.
type row struct {
	Class, Who, Text string
	Time             string // if it differs from that of the row before
	Lane             *lane
	Y                int
	Arrow            string // a path of SVG
	Origin           string // of a long arrow: the link to its beginning
}

func draw(r *run) *drawing {
	d := &drawing{columns: newColumns(r), open: map[stripe]*band{}, down: map[string]*band{}, sends: map[uint64]int{}}
	arrivals := map[uint64]bool{}
	for _, e := range r.events {
		if e.Kind == arrived {
			arrivals[e.ID] = true
		}
	}
	now := r.first.clone()
	d.follow(now)
	for _, e := range r.events {
		switch e.Kind {
		case sent:
			d.send(e, arrivals[e.ID])
		case arrived:
			d.arrive(e)
		case noted:
			d.note(e)
		case printed:
			d.add(e, "printed", "printed", e.Text)
		case told:
			d.add(e, "story", "", e.Text)
		default:
			now.apply(e)
			d.follow(now)
			d.change(e)
		}
	}
	d.follow(newState())
	slices.SortFunc(d.Bands, byPlace)
	return d
}

// Height returns the height of all rows.
func (d *drawing) Height() int { return len(d.Rows) * rowHeight }

// HasTerms reports whether the legend must explain terms and roles.
func (d *drawing) HasTerms() bool {
	return slices.ContainsFunc(d.Bands, func(b *band) bool { return b.term != 0 })
}

func (d *drawing) add(e event, class, who, text string) *row {
	r := row{Class: class, Who: who, Text: text, Lane: d.Lanes[e.Lane], Y: d.Height() + rowHeight/2}
	if e.time != d.time {
		r.Time, d.time = e.time, e.time
	}
	d.Rows = append(d.Rows, r)
	return &d.Rows[len(d.Rows)-1]
}

// note adds a row, unless the note only says more about the start or the crash in the last row.
func (d *drawing) note(e event) {
	switch last := d.lastRowOf(e); {
	case e.Lane == "":
		d.add(e, "general", "", e.Text)
	case last != nil && (last.Class == "start" || last.Class == "crash") && strings.HasPrefix(e.Text, last.Text):
		last.Text = e.Text
	default:
		d.add(e, "note", e.Lane, e.Text)
	}
}

// lastRowOf returns the last row if it has the lane and the time of an event, or else nil.
func (d *drawing) lastRowOf(e event) *row {
	if n := len(d.Rows); n > 0 && d.Rows[n-1].Lane == d.Lanes[e.Lane] && e.time == d.time {
		return &d.Rows[n-1]
	}
	return nil
}

func (d *drawing) change(e event) {
	switch e.Kind {
	case changed:
		d.add(e, "state", e.Lane, describe(e.Group, standing{e.Text, e.Term}))
	case crashed:
		d.add(e, "crash", e.Lane, "crashes")
	case started:
		d.add(e, "start", e.Lane, "starts")
	}
}

// send adds a row for a message, unless its arrow can begin in the last row.
func (d *drawing) send(e event, arrives bool) {
	from, to := d.Lanes[e.Lane], d.Lanes[e.To]
	if !arrives {
		r := d.add(e, "lost", e.Lane+" → "+e.To, e.Text+" (not delivered)")
		if begin, end := ends(from, to); begin != 0 {
			r.Arrow = fmt.Sprintf("M%d %dl%d 4", begin, r.Y, max(-lostLength, min(lostLength, end-begin)))
		}
		return
	}
	if d.lastRowOf(e) == nil {
		d.add(e, "send", e.Lane, "sends "+e.Text)
	}
	d.sends[e.ID] = d.Rows[len(d.Rows)-1].Y
}

// arrive draws a message. One that left before the first row comes from the top.
func (d *drawing) arrive(e event) {
	r := d.add(e, "message", e.Lane+" → "+e.To, e.Text)
	r.Lane = d.Lanes[e.To]
	if left, shown := d.sends[e.ID]; shown && r.Y-left > longRows*rowHeight {
		r.Origin = fmt.Sprint("#row", left/rowHeight)
	}
	switch begin, end := ends(d.Lanes[e.Lane], r.Lane); {
	case begin == 0:
	case e.Lane == e.To:
		r.Arrow = fmt.Sprintf("M%d %dH%dV%dH%[1]d", begin, d.sends[e.ID], end, r.Y)
	default:
		r.Arrow = fmt.Sprintf("M%d %dL%d %d", begin, d.sends[e.ID], end, r.Y)
	}
}

// ends returns the edges of two lanes that face each other, or zeros if a lane is missing.
func ends(from, to *lane) (begin, end int) {
	switch {
	case from == nil || to == nil:
		return 0, 0
	case from == to:
		return from.Right, from.Right + laneGap/2
	case from.Index < to.Index:
		return from.Right, to.Left
	}
	return from.Left, to.Right
}

// follow ends and begins bands, so that the next row shows a state.
func (d *drawing) follow(s state) {
	endIf := func(over bool, b *band) bool {
		if b.Height = d.Height() - b.Y; over && b.Height > 0 {
			d.Bands = append(d.Bands, b)
		}
		return over
	}
	maps.DeleteFunc(d.open, func(at stripe, b *band) bool { return endIf(s.stripes[at] != b.standing, b) })
	maps.DeleteFunc(d.down, func(name string, b *band) bool { return endIf(!s.down[name], b) })
	for at, now := range s.stripes {
		if l := d.Lanes[at.lane]; l != nil && d.open[at] == nil {
			x := l.Left + slices.Index(l.groups, at.group)*d.stripe
			d.open[at] = &band{Lane: l, group: at.group, standing: now, X: x, Y: d.Height(), Width: d.stripe}
		}
	}
	for name := range s.down {
		if l := d.Lanes[name]; l != nil && d.down[name] == nil {
			d.down[name] = &band{Lane: l, standing: standing{role: "down"}, X: l.Left, Y: d.Height(), Width: l.Width()}
		}
	}
}
