package verdict

import (
	"fmt"
	"time"
)

// Verdict is one finding of the checker or of a scheduler.
type Verdict struct {
	By            string
	At            time.Time
	Region, Store uint64 // what it is about; either may be 0
	Text          string // a sentence that names its subject
}

// maxPerRegion limits the verdicts that one look at a region leaves, because there may be one for
// each store.
const maxPerRegion = 12

// List collects the verdicts of one turn. A nil List discards them.
type List struct {
	// StoreFull means that a region gets no replica, and a store has no space for one.
	StoreFull bool

	all []Verdict
	run int // how many of the last verdicts are about the same region
}

// Add adds a verdict about a region, a store, both or neither.
func (l *List) Add(region, store uint64, format string, args ...any) {
	if l == nil {
		return
	}
	if l.run++; region == 0 || len(l.all) == 0 || l.all[len(l.all)-1].Region != region {
		l.run = 1
	}
	switch {
	case l.run <= maxPerRegion:
		l.all = append(l.all, Verdict{Region: region, Store: store, Text: fmt.Sprintf(format, args...)})
	case l.run == maxPerRegion+1:
		l.all = append(l.all, Verdict{Region: region, Text: "further verdicts were not kept"})
	}
}

// Texts returns the sentences.
func (l *List) Texts() (texts []string) {
	for _, v := range l.all {
		texts = append(texts, v.Text)
	}
	return texts
}
