package plot

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// The layout of a line chart.
const (
	linesTop    = panelsTop + 22
	linesBottom = linesTop + 220
	ticksWidth  = 52 // before a panel, for the values of its axis
	namesWidth  = 70 // behind a panel, for the names of its lines
	nameHeight  = 15
	mostTicks   = 10 // along a line
)

// Lines draws a line for each series of a panel. The groups are evenly spaced, and axis names them.
func Lines(d Data, axis string) []byte {
	c := &canvas{Data: d}
	panels := names(d.Points, panelOf)
	panelWidth := (width - 2*margin) / len(panels)

	for i, panel := range panels {
		points := named(d.Points, panelOf, panel)
		left := margin + i*panelWidth
		g := newGrid(left+ticksWidth, left+panelWidth-namesWidth, points)

		c.text(left, panelsTop, bold+` font-size="14"`, panel)
		c.axes(g, axis)
		c.curves(g, points)
	}
	return c.finish(linesBottom + 48)
}

// A grid maps the points of a panel to positions.
type grid struct {
	left, right int
	groups      []string
	step, top   float64 // the values between two grid lines, and at the highest line
}

func newGrid(left, right int, points []Point) grid {
	most := highest(points)
	step := roundStep(most / 5)
	return grid{left: left, right: right, groups: names(points, groupOf), step: step, top: math.Ceil(most/step) * step}
}

// roundStep returns the first of 1, 2, 5, 10, 20 and so on that is not below least.
func roundStep(least float64) float64 {
	for power := 1.0; ; power *= 10 {
		for _, factor := range []float64{1, 2, 5} {
			if factor*power >= least {
				return factor * power
			}
		}
	}
}

func (g grid) x(group string) int {
	return g.left + slices.Index(g.groups, group)*(g.right-g.left)/max(1, len(g.groups)-1)
}

func (g grid) y(value float64) int {
	return linesBottom - int(math.Round(value/g.top*(linesBottom-linesTop)))
}

func (c *canvas) axes(g grid, axis string) {
	for v := 0.0; v <= g.top; v += g.step {
		c.line(g.left, g.y(v), g.right, g.y(v), gridColour)
		c.text(g.left-8, g.y(v)+4, faint+right, whole(v))
	}

	c.line(g.left, linesBottom, g.right, linesBottom, axisColour)
	for adjacent := range slices.Chunk(g.groups, (len(g.groups)+mostTicks-1)/mostTicks) {
		c.text(g.x(adjacent[0]), linesBottom+18, faint+centered, adjacent[0])
	}
	c.text((g.left+g.right)/2, linesBottom+36, faint+centered, axis)
}

// curves draws each series, with its name at its end.
func (c *canvas) curves(g grid, points []Point) {
	var taken []int // the heights of the names so far
	for _, series := range names(points, seriesOf) {
		var corners []string
		var y int
		for _, p := range named(points, seriesOf, series) {
			y = g.y(p.Value)
			corners = append(corners, fmt.Sprintf("%d,%d", g.x(p.Group), y))
			fmt.Fprintf(&c.shapes, `<circle cx="%d" cy="%d" r="3.5" fill="%s"/>`+"\n", g.x(p.Group), y, c.colour(series))
		}
		fmt.Fprintf(&c.shapes, `<polyline points="%s" fill="none" stroke="%s" stroke-width="2.5"/>`+"\n",
			strings.Join(corners, " "), c.colour(series))

		// Lines may end close together, and their names must not overlap.
		for slices.ContainsFunc(taken, func(other int) bool { return max(other-y, y-other) < nameHeight }) {
			y--
		}
		taken = append(taken, y)
		c.text(g.right+9, y+4, plain, series)
	}
}
