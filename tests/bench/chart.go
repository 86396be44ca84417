package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
)

// The layout of the chart, in pixels.
const (
	chartWidth  = 800
	chartMargin = 20
	plotLeft    = 240
	plotWidth   = 500
	plotTop     = 92
	barPitch    = 17
	loadGap     = 14
)

// chartStyle includes a background, so that the chart is also legible on a page whose theme differs
// from the system's.
const chartStyle = `<style>
svg { font: 14px system-ui, "Segoe UI", Helvetica, Arial, sans-serif }
text { fill: #1f2328 }
.title { font-size: 17px; font-weight: 600 }
.note, .tick { font-size: 12px; fill: #59636e }
.tick { text-anchor: middle }
.load { text-anchor: end }
.value { font-size: 12px; stroke: #fff; stroke-width: 5px; stroke-linejoin: round; paint-order: stroke }
.page { fill: #fff }
.grid { stroke: #e1e5ea }
.range, .etcd { stroke: #1f2328 }
.etcd { stroke-dasharray: 4 3 }
.badger { fill: #4a90d9 }
.pebble { fill: #e09a35 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 }
  .note, .tick { fill: #9ba5b0 }
  .value { stroke: #0d1117 }
  .page { fill: #0d1117 }
  .grid { stroke: #2a313a }
  .range, .etcd { stroke: #e6edf3 }
}
</style>
`

const chartTitle = "Operations a second, as a multiple of etcd's"

// chart draws the rates of the overview against etcd's, as SVG.
func (r report) chart() []byte {
	rows := filter(r.Rows, func(r row) bool { return r.Against == "etcd" })
	loads := byOp(rows)
	bottom := plotTop + len(rows)*barPitch + len(loads)*loadGap
	height := bottom + 74

	c := canvas{most: 2}
	for _, row := range rows {
		c.most = max(c.most, math.Ceil(row.ratio(rate).High))
	}

	fmt.Fprintf(&c, `<svg xmlns="http://www.w3.org/2000/svg" role="img" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d">`,
		chartWidth, height)
	fmt.Fprintf(&c, "\n<title>%s</title>\n%s", chartTitle, chartStyle)
	c.rect("page", 0, 0, chartWidth, height)
	c.text("title", chartMargin, 32, chartTitle)
	c.text("note", chartMargin, 53, fmt.Sprintf("%s, values of %d bytes. Keys are transactional unless marked raw.",
		rows[0].conditions(), r.ValueSize))
	c.legend(loads[0])
	c.axis(bottom)
	c.bars(loads)
	c.text("note", chartMargin, bottom+43,
		fmt.Sprintf("Bars are medians of %d pairs of runs. Lines span the lowest and the highest pair.", r.Pairs))
	c.text("note", chartMargin, bottom+60, "All servers and the load share one machine: "+r.Machine)
	c.WriteString("</svg>\n")
	return c.Bytes()
}

type canvas struct {
	bytes.Buffer
	most float64 // the ratio at the right edge of the plot
}

func (c *canvas) x(ratio float64) int { return plotLeft + int(math.Round(ratio/c.most*plotWidth)) }

func (c *canvas) legend(engines []row) {
	const pitch = 85
	for i, r := range engines {
		x := chartWidth - chartMargin - (len(engines)-i)*pitch
		c.rect(r.Engine, x, 21, 12, 12)
		c.text("legend", x+18, 32, engineNames[r.Engine])
	}
}

func (c *canvas) axis(bottom int) {
	for ratio := 0.0; ratio <= c.most; ratio += math.Ceil(c.most / 10) {
		c.line("grid", c.x(ratio), plotTop, c.x(ratio), bottom)
		c.text("tick", c.x(ratio), bottom+17, fmt.Sprintf("%g×", ratio))
	}

	c.line("etcd", c.x(1), plotTop-6, c.x(1), bottom)
	c.text("tick", c.x(1), plotTop-11, "etcd")
}

func (c *canvas) bars(loads [][]row) {
	y := plotTop + loadGap/2
	for _, engines := range loads {
		c.text("load", plotLeft-12, y+len(engines)*barPitch/2+4, engines[0].Op)
		for _, r := range engines {
			ratio := r.ratio(rate)
			c.rect(r.Engine, plotLeft, y, c.x(ratio.Median)-plotLeft, barPitch-2)
			c.line("range", c.x(ratio.Low), y+7, c.x(ratio.High), y+7)
			c.text("value", c.x(ratio.High)+7, y+12, fmt.Sprintf("%.2f", ratio.Median))
			y += barPitch
		}
		y += loadGap
	}
}

func (c *canvas) rect(class string, x, y, width, height int) {
	fmt.Fprintf(c, `<rect class="%s" x="%d" y="%d" width="%d" height="%d" rx="2"/>`+"\n", class, x, y, width, height)
}

// line runs through the middle of its pixels, so that it is sharp.
func (c *canvas) line(class string, x1, y1, x2, y2 int) {
	fmt.Fprintf(c, `<path class="%s" d="M%d.5 %d.5L%d.5 %d.5"/>`+"\n", class, x1, y1, x2, y2)
}

func (c *canvas) text(class string, x, y int, text string) {
	fmt.Fprintf(c, `<text class="%s" x="%d" y="%d">%s</text>`+"\n", class, x, y, html.EscapeString(text))
}
