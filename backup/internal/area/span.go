package area

import (
	"bytes"
)

// Span is a range that one goroutine copies. It ends where the next begins, or with its area.
type Span struct {
	From     []byte
	Estimate uint64 // of its bytes
	Area     int    `json:",omitempty"`
}

// Divide returns about n spans of equal size, and at least one for each area. They always cover the
// areas, whatever the scheduler reports.
func Divide(all List, regions []Span, n int) (spans []Span) {
	var total uint64
	for _, r := range regions {
		total += r.Estimate
	}
	many := len(regions) > n
	for i, a := range all {
		spans = append(spans, Span{From: a.Start, Area: i})
		for ; len(regions) > 0 && Within(regions[0].From, nil, a.End); regions = regions[1:] {
			switch r, last := regions[0], &spans[len(spans)-1]; {
			case !a.Contains(r.From):
			case bytes.Equal(r.From, a.Start) || many && last.Estimate*uint64(n) < total:
				last.Estimate += r.Estimate
			default:
				spans = append(spans, Span{r.From, r.Estimate, i})
			}
		}
	}
	return spans
}
