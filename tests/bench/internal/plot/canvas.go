package plot

import (
	"bytes"
	"fmt"
	"html"
	"slices"
	"strconv"
)

// The layout of every chart, in the units of SVG.
const (
	width      = 840
	margin     = 24
	panelsTop  = 70 // the baseline of the panels' headings
	notesPitch = 19
)

// The colours are those of the console.
const (
	textColour  = "#18212e"
	faintColour = "#596578"
	gridColour  = "#e4e7ec"
	axisColour  = "#c9cfd9"
	etcdColour  = "#98a5b7"
)

var seriesColours = []string{"#1560b8", "#12968c", "#d98a12"}

// Attributes of text.
const (
	plain    = ""
	bold     = ` font-weight="600"`
	faint    = ` fill="` + faintColour + `"`
	centered = ` text-anchor="middle"`
	right    = ` text-anchor="end"`
)

// Baseline is the name of the series that is grey in every chart.
const Baseline = "etcd"

// A canvas collects the shapes between a chart's title and its notes.
type canvas struct {
	Data
	shapes bytes.Buffer
}

func (c *canvas) colour(series string) string {
	if series == Baseline {
		return etcdColour
	}
	others := slices.DeleteFunc(names(c.Points, seriesOf), func(name string) bool { return name == Baseline })
	return seriesColours[slices.Index(others, series)%len(seriesColours)]
}

func (c *canvas) text(x, y int, attributes, text string) {
	fmt.Fprintf(&c.shapes, `<text x="%d" y="%d"%s>%s</text>`+"\n", x, y, attributes, html.EscapeString(text))
}

// line runs through the middle of its pixels, so that it is sharp.
func (c *canvas) line(x1, y1, x2, y2 int, colour string) {
	fmt.Fprintf(&c.shapes, `<path d="M%d.5 %d.5L%d.5 %d.5" stroke="%s"/>`+"\n", x1, y1, x2, y2, colour)
}

// finish adds the title, and the notes below bottom, and returns the document.
func (c *canvas) finish(bottom int) []byte {
	c.text(margin, 36, bold+` font-size="17"`, c.Title)
	for _, note := range c.Notes {
		bottom += notesPitch
		c.text(margin, bottom, faint, note)
	}
	height := bottom + margin

	var out bytes.Buffer
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" role="img" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"`,
		width, height)
	fmt.Fprintf(&out, ` font-family="Inter, system-ui, -apple-system, 'Segoe UI', Roboto, sans-serif" font-size="13" fill="%s">`,
		textColour)
	fmt.Fprintf(&out, "\n<title>%s</title>\n", html.EscapeString(c.Title))
	fmt.Fprintf(&out, `<rect x="0.5" y="0.5" width="%d" height="%d" rx="14" fill="#f5f6f8" stroke="%s"/>`+"\n",
		width-1, height-1, gridColour)
	out.Write(c.shapes.Bytes())
	out.WriteString("</svg>\n")
	return out.Bytes()
}

// label formats a value for a reader: 12,345 or 123 or 1.2.
func label(v float64) string {
	if v < 100 {
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return whole(v)
}

// whole rounds v, and separates its thousands.
func whole(v float64) string {
	digits := strconv.FormatFloat(v, 'f', 0, 64)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
