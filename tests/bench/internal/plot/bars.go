package plot

import (
	"fmt"
	"math"
	"slices"
)

// The layout of a bar chart.
const (
	barsLeft     = 190 // the names of the series stand before this
	barHeight    = 14
	barPitch     = 18
	headingPitch = 26
	valueWidth   = 62 // behind the longest bar of a panel
)

// Bars draws a horizontal bar for each point. A series of a group has one row across all panels.
func Bars(d Data) []byte {
	c := &canvas{Data: d}
	panels := names(d.Points, panelOf)
	panelWidth := (width - margin - barsLeft) / len(panels)
	for i, panel := range panels {
		c.text(barsLeft+i*panelWidth, panelsTop, bold+` font-size="14"`, panel)
	}

	y := panelsTop + 10
	for _, group := range names(d.Points, groupOf) {
		c.line(margin, y, width-margin, y, axisColour)
		c.text(margin, y+18, bold, group)
		y += headingPitch

		points := named(d.Points, groupOf, group)
		for _, series := range names(points, seriesOf) {
			c.text(barsLeft-8, y+barHeight-2, faint+right, series)
			for _, p := range named(points, seriesOf, series) {
				scale := float64(panelWidth-valueWidth) / highest(named(d.Points, panelOf, p.Panel))
				c.bar(barsLeft+slices.Index(panels, p.Panel)*panelWidth, y, scale, p)
			}
			y += barPitch
		}
		y += 4
	}
	return c.finish(y + 4)
}

// bar draws a point with its range and its value. scale is the length of a bar for the value 1.
func (c *canvas) bar(left, top int, scale float64, p Point) {
	length := func(v float64) int { return int(math.Round(v * scale)) }

	fmt.Fprintf(&c.shapes, `<rect x="%d" y="%d" width="%d" height="%d" rx="2" fill="%s"/>`+"\n",
		left, top, max(1, length(p.Value)), barHeight, c.colour(p.Series))
	if length(p.Low) < length(p.High) {
		c.line(left+length(p.Low), top+barHeight/2, left+length(p.High), top+barHeight/2, textColour)
	}
	c.text(left+length(max(p.Value, p.High))+6, top+barHeight-2, plain, label(p.Value))
}
