package tabular

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

var (
	formattedNumber = regexp.MustCompile(`^(\d+[.,]0+|\d{1,3}([,' ]\d{3})+)$`)
	totalWords      = []string{"total", "totals", "total:", "grand total", "sum", "summe", "gesamt"}
)

// isFormattedNumber reports whether a cell that is not empty looks like a whole number after a
// spreadsheet has formatted it.
func isFormattedNumber(text []byte) bool {
	return text[0] <= '9' && bytes.ContainsAny(text, ".,' ") && formattedNumber.Match(text)
}

// isTotalLabel reports whether a cell looks like the label of a row of totals. Such a label has a
// capital letter, unlike the key "total" of a program.
func isTotalLabel(text []byte) bool {
	if len(text) == 0 || text[0] >= 'a' {
		return false
	}
	return slices.ContainsFunc(totalWords, func(word string) bool {
		return len(word) == len(text) && strings.EqualFold(word, string(text))
	})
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
