package tabular

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// tally counts cells of one sort.
type tally struct{ cells, firstLine int }

func (t *tally) add(line int) {
	if t.cells++; t.cells == 1 {
		t.firstLine = line
	}
}

// Remarks returns what the user should know about the rows so far. A remark never stands for
// a guess: what may have been misread is a [BadRow] or a [BadFile].
func (r *Reader) Remarks() (remarks []string) {
	if n := r.Layout.TitleRows; n > 0 {
		remarks = append(remarks, fmt.Sprintf("ignored %s above the header in line %d", command.Count(n, "row"), r.Layout.HeaderLine))
	}
	if unused := r.Layout.Unused; len(unused) > 0 {
		remarks = append(remarks, "ignored these columns: "+command.Abridged(strings.Join(unused, ", ")))
	}
	if t, ok := r.table.(*jsonTable); ok && len(t.ignored) > 0 {
		remarks = append(remarks, "ignored these fields: "+listFields(t.ignored))
	}
	if t := r.decoded; t.cells > 0 {
		remarks = append(remarks, fmt.Sprintf("decoded %s from text:, hex:, b64: or esc: notation, the first in line %d; "+
			"--literal would keep the prefix", command.Count(t.cells, "cell"), t.firstLine))
	}
	return remarks
}

func listFields(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), namedFields)] {
		shown = append(shown, strconv.Quote(name))
	}
	if len(names) > namedFields {
		shown = append(shown, "and more")
	}
	return strings.Join(shown, ", ")
}
