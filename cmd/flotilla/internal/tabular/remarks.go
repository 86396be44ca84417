package tabular

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// doubts records what a Reader has accepted although the user may not have meant it.
type doubts struct {
	decoded, mangledValues, formattedKeys tally
	ambiguousDurations, roundedDurations  tally

	totalLine int // of the last row whose key is a word for a sum
	lastLine  int // of the last row
}

// tally counts cells of one sort.
type tally struct{ cells, firstLine int }

func (t *tally) add(line int) {
	if t.cells++; t.cells == 1 {
		t.firstLine = line
	}
}

// Remarks returns what the user should know about the rows so far.
func (r *Reader) Remarks() (remarks []string) {
	if n := r.Layout.TitleRows; n > 0 {
		remarks = append(remarks, fmt.Sprintf("ignored %s above the header in line %d", command.Count(n, "row"), r.Layout.HeaderLine))
	}
	if unused := r.Layout.Unused; len(unused) > 0 {
		remarks = append(remarks, "ignored these columns: "+command.Abridged(strings.Join(unused, ", ")))
	}
	count := func(t tally, what, format string) {
		if t.cells > 0 {
			remarks = append(remarks, fmt.Sprintf(format, command.Count(t.cells, what), t.firstLine))
		}
	}

	switch t := r.table.(type) {
	case *csvTable:
		const advice = ", the first in line %d; --no-quotes would take quotes as text"
		count(t.swallowing, "quoted cell", "kept %s of several lines that may have swallowed other rows"+advice)
		count(t.stripped, "cell", "removed the quotes around %s"+advice)
	case *jsonTable:
		if len(t.ignored) > 0 {
			remarks = append(remarks, "ignored these fields: "+listFields(t.ignored))
		}
	}

	count(r.decoded, "cell", "decoded %s from text:, hex:, b64: or esc: notation, the first in line %d; --literal would keep the prefix")
	count(r.mangledValues, "value", "kept %s that a spreadsheet may have rounded or replaced (like 1.23E+15 or #REF!), the first in line %d")
	count(r.formattedKeys, "key", "kept %s with a number that a spreadsheet may have formatted (like 12.0 or 1,200), the first in line %d")
	count(r.ambiguousDurations, "cell", "read %s of "+ttlColumn+" with a decimal point, the first in line %d; "+
		"if 86.400 means a day, write 86400 and import again")
	count(r.roundedDurations, "cell", "read %s of "+ttlColumn+" that a spreadsheet may have rounded (like 3.15E+07), the first in line %d")
	if r.totalLine > 0 && r.totalLine == r.lastLine {
		remarks = append(remarks, fmt.Sprintf("kept line %d, although it looks like a row of totals", r.totalLine))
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

var (
	formattedNumber = regexp.MustCompile(`^(\d+[.,]0+|\d{1,3}([,' ]\d{3})+)$`)
	totalWords      = []string{"total", "totals", "total:", "grand total", "sum", "summe", "gesamt"}
)

func (d *doubts) noteKeyCell(text []byte, line int) {
	if text[0] <= '9' && bytes.ContainsAny(text, ".,' ") && formattedNumber.Match(text) {
		d.formattedKeys.add(line)
	}
	if slices.ContainsFunc(totalWords, func(word string) bool { return len(word) == len(text) && strings.EqualFold(word, string(text)) }) {
		d.totalLine = line
	}
}

// spreadsheetMark matches a long number that has lost digits, the result of a failed formula, a cell
// that was too narrow, and the formula with which some programs protect leading zeros.
var spreadsheetMark = regexp.MustCompile(`^(-?\d([.,]\d+)?E\+0*(1[1-9]|[2-9]\d|[1-9]\d\d)|#(NAME\?|VALUE!|REF!|DIV/0!|NUM!|N/A)|Err:5\d\d|###+|=".*")$`)

func mangled(text []byte) bool {
	if len(text) == 0 || len(text) > 64 {
		return false
	}
	likely := strings.IndexByte("#E=", text[0]) >= 0 || bytes.Contains(text, []byte("E+")) // the pattern is slow
	return likely && spreadsheetMark.Match(text)
}
