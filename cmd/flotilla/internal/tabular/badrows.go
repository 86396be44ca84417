package tabular

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A file of bad rows has the format of its source, so that the user can correct it and import it with
// the same options. Lines of JSON stay as they are.
//
// CSV gets two columns in front, and its cells are protected from spreadsheets like those of a Writer.
// By these columns a Reader knows that all cells may be in a notation, and not only key and value.
const (
	lineColumn  = "flotilla_line"
	errorColumn = "flotilla_error"
)

// badRowsHeader matches the beginning of such a file, and its separator.
var badRowsHeader = regexp.MustCompile(`^"?` + lineColumn + `"?(.)"?` + errorColumn)

// BadRowsHeader returns the beginning of a file of bad rows.
func (r *Reader) BadRowsHeader() []byte {
	t, ok := r.table.(*csvTable)
	if !ok {
		return nil
	}
	line := append(append([]byte(bom+lineColumn), t.separator), errorColumn...)
	for _, name := range t.names[t.first:] {
		if !strings.EqualFold(name, keyColumn) {
			name = forSpreadsheet([]byte(name))
		}
		line = appendCell(append(line, t.separator), name, t.separator)
	}
	return append(line, '\n')
}

// AppendBadRow appends the row for which Next has just returned bad.
func (r *Reader) AppendBadRow(to []byte, bad *BadRow) []byte {
	t, ok := r.table.(*csvTable)
	if !ok {
		return append(append(to, r.scanner.text...), '\n')
	}
	why := bad.Reason
	if cell := bad.cell(); cell != "" {
		why = cell + ": " + why
	}

	to = strconv.AppendInt(to, int64(bad.Line), 10)
	to = appendCell(append(to, t.separator), forSpreadsheet([]byte(why)), t.separator)
	for i := t.first; i < len(t.ends); i++ {
		used := slices.Index(t.places, i)
		notation := t.first > 0 || used >= 0 && r.mapping.columns[used].notation
		to = appendCell(append(to, t.separator), protected(t.cell(i), notation), t.separator)
	}
	return append(to, '\n')
}

// protected returns a cell that means the same as text, whose column may allow a notation. A cell in a
// wrong notation stays wrong if that is safe, so that the user has to decide what it means.
func protected(text []byte, notation bool) string {
	if !notation {
		return forSpreadsheet(text)
	}
	content, _, err := fromNotation(text)
	if err == nil {
		return forSpreadsheet(content)
	}
	if cell := string(text); printable(cell) && !hidesFormula(cell) {
		return cell
	}
	return forSpreadsheet(text)
}
