package plot

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Data is what a chart shows. Panels, groups and series appear in the order of their first points.
type Data struct {
	Title  string
	Notes  []string // the conditions of the measurement, a line each
	Points []Point
}

// A Point is a bar, or a point of a line.
type Point struct {
	Panel  string
	Group  string // the heading of adjacent bars, or the position along a line
	Series string
	Value  float64

	Low, High float64 // the range of several runs, or both 0
}

const commentPrefix = "# "

var columns = []string{"panel", "group", "series", "value", "low", "high"}

// CSV returns the points, after the title and the notes as comments.
func (d Data) CSV() []byte {
	var out bytes.Buffer
	for _, line := range append([]string{d.Title}, d.Notes...) {
		out.WriteString(commentPrefix + line + "\n")
	}

	records := [][]string{columns}
	for _, p := range d.Points {
		record := []string{p.Panel, p.Group, p.Series}
		for _, v := range []float64{p.Value, p.Low, p.High} {
			record = append(record, strconv.FormatFloat(math.Round(v*1000)/1000, 'f', -1, 64))
		}
		records = append(records, record)
	}
	_ = csv.NewWriter(&out).WriteAll(records) // a buffer does not fail
	return out.Bytes()
}

// Parse reads what [Data.CSV] has written.
func Parse(text string) (Data, error) {
	var comments []string
	for line := range strings.Lines(text) {
		if comment, ok := strings.CutPrefix(line, commentPrefix); ok {
			comments = append(comments, strings.TrimSpace(comment))
		}
	}
	if len(comments) == 0 {
		return Data{}, fmt.Errorf("no title: begin with a line such as %q", commentPrefix+"Throughput")
	}

	reader := csv.NewReader(strings.NewReader(text))
	reader.Comment = '#'
	records, err := reader.ReadAll()
	if err != nil {
		return Data{}, err
	}
	if len(records) < 2 || !slices.Equal(records[0], columns) {
		return Data{}, errors.New("want the line " + strings.Join(columns, ",") + " and at least one point")
	}

	d := Data{Title: comments[0], Notes: comments[1:]}
	for _, record := range records[1:] {
		p, err := parsePoint(record)
		if err != nil {
			return Data{}, err
		}
		d.Points = append(d.Points, p)
	}
	return d, nil
}

func parsePoint(record []string) (Point, error) {
	p := Point{Panel: record[0], Group: record[1], Series: record[2]}
	for i, field := range []*float64{&p.Value, &p.Low, &p.High} {
		text := record[3+i]
		v, err := strconv.ParseFloat(text, 64)
		if err != nil || v < 0 || math.IsNaN(v) || math.IsInf(v, 0) {
			return p, fmt.Errorf("%s: %q is not a number from 0", strings.Join(record[:3], ", "), text)
		}
		*field = v
	}
	return p, nil
}

func panelOf(p Point) string  { return p.Panel }
func groupOf(p Point) string  { return p.Group }
func seriesOf(p Point) string { return p.Series }

// names returns the distinct names of the points, in order.
func names(points []Point, nameOf func(Point) string) []string {
	var all []string
	for _, p := range points {
		if !slices.Contains(all, nameOf(p)) {
			all = append(all, nameOf(p))
		}
	}
	return all
}

// named returns the points that have a name.
func named(points []Point, nameOf func(Point) string, name string) []Point {
	return slices.DeleteFunc(slices.Clone(points), func(p Point) bool { return nameOf(p) != name })
}

// highest returns the largest value or end of a range. The result is never 0, so it can be a scale.
func highest(points []Point) float64 {
	most := 0.0
	for _, p := range points {
		most = max(most, p.Value, p.High)
	}
	if most == 0 {
		return 1
	}
	return most
}
