package plot

import (
	"encoding/xml"
	"testing"

	"github.com/stretchr/testify/require"
)

var sample = Data{Title: "A <b> & c", Notes: []string{"One machine, two cores"}, Points: []Point{
	{Panel: "few, slow", Group: "1", Series: "ours", Value: 2.5},
	{Panel: "few, slow", Group: "1", Series: Baseline, Value: 5},
	{Panel: "many", Group: "1", Series: "ours", Value: 10000, Low: 9000, High: 20000},
	{Panel: "many", Group: "2", Series: "ours", Value: 20000},
}}

type drawing struct {
	Title string   `xml:"title"`
	Texts []string `xml:"text"`
	Rects []struct {
		Width float64 `xml:"width,attr"`
		Fill  string  `xml:"fill,attr"`
	} `xml:"rect"`
	Circles []struct {
		Y int `xml:"cy,attr"`
	} `xml:"circle"`
}

func read(t *testing.T, svg []byte) drawing {
	var d drawing
	require.NoError(t, xml.Unmarshal(svg, &d))
	require.Equal(t, sample.Title, d.Title)
	require.Subset(t, d.Texts, sample.Notes)
	return d
}

func TestBarsAreProportionalWithinAPanel(t *testing.T) {
	d := read(t, Bars(sample))
	require.Subset(t, d.Texts, []string{"2.5", "10,000"})

	require.Len(t, d.Rects, 1+len(sample.Points))
	oursFew, oursMany, etcdFew, oursMost := d.Rects[1], d.Rects[2], d.Rects[3], d.Rects[4]
	require.InDelta(t, etcdFew.Width/2, oursFew.Width, 1)
	require.InDelta(t, oursMost.Width/2, oursMany.Width, 1)
	require.Equal(t, etcdFew.Width, oursMost.Width, "each panel has its own scale")
	require.Equal(t, etcdColour, etcdFew.Fill)
}

func TestLinesRiseFromZero(t *testing.T) {
	var heights []int
	for _, circle := range read(t, Lines(sample, "minute")).Circles {
		heights = append(heights, linesBottom-circle.Y)
	}
	const full = linesBottom - linesTop
	require.Equal(t, []int{full / 2, full, full / 2, full}, heights)
}

func TestDataSurvivesItsFile(t *testing.T) {
	parsed, err := Parse(string(sample.CSV()))
	require.NoError(t, err)
	require.Equal(t, sample, parsed)
}

func TestBadFilesAreRejected(t *testing.T) {
	const head = "# title\npanel,group,series,value,low,high\n"
	for text, want := range map[string]string{
		"":                        "no title",
		head:                      "at least one point",
		"# title\na,b\n1,2\n":     "want the line panel,",
		head + "a,b,c,1\n":        "line 3",
		head + "a,b,c,fast,0,0\n": `a, b, c: "fast" is not a number`,
		head + "a,b,c,1,0,Inf\n":  `"Inf" is not a number`,
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want)
	}
}
