package timeline

import (
	"cmp"
	"fmt"
	"strings"
)

const (
	colours    = 6 // of terms, as in page.html
	labelEvery = 24 * rowHeight
	labelWidth = 11 // a narrower band has no label
)

// band is a part of a stripe with one role and one term, or a time in which a node is down.
type band struct {
	Lane  *lane
	group string
	standing
	X, Y, Width, Height int
}

// label is a text that runs down a band.
type label struct {
	X, Y int
	Text string
}

func byPlace(a, b *band) int { return cmp.Or(a.Y-b.Y, a.X-b.X) }

func describe(group string, s standing) string {
	text := cmp.Or(s.role, "gone")
	if s.role != "" && s.term != 0 {
		text += fmt.Sprint(" in term ", s.term)
	}
	if group != "" {
		text = group + ": " + text
	}
	return text
}

// Title returns the band in words.
func (b *band) Title() string { return describe(b.group, b.standing) }

// Row returns the number of the band's first row.
func (b *band) Row() int { return b.Y / rowHeight }

// Class returns the band's classes in page.html.
func (b *band) Class() string {
	class := "other"
	for _, role := range []string{"leader", "follower", "candidate", "down"} {
		if strings.HasSuffix(b.role, role) {
			class = role
		}
	}
	if b.term != 0 {
		class += fmt.Sprint(" term", b.term%colours)
	}
	return class
}

// Labels repeats the title, so that every screen shows it.
func (b *band) Labels() (labels []label) {
	text := b.Title()
	for y := rowHeight; b.Width >= labelWidth && y+len(text)*letterWidth <= b.Height; y += labelEvery {
		labels = append(labels, label{b.X + b.Width/2, b.Y + y, text})
	}
	return labels
}
