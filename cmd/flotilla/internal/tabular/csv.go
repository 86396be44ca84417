package tabular

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// csvTable reads the rows of CSV.
type csvTable struct {
	*scanner
	transcoded bool
	names      []string
	first      int   // the first column of data, after those that a file of bad rows adds
	places     []int // for each column of the mapping, its index in names, or absent
	needed     int   // the fewest cells of a row

	quotesCertain bool // the user or the header says that quotes enclose cells
}

// openCSV reads up to the first row of data.
func openCSV(s *scanner, sample []byte, m *mapping, o Options, layout *Layout) (*csvTable, error) {
	if badRowsHeader.Match(sample) { // such a file has quotes, whatever its source had
		o.NoQuotes, o.HeaderLine = false, 0
	}
	d, err := findDialect(sample, m, o)
	if err != nil {
		return nil, err
	}
	t := &csvTable{scanner: s, transcoded: layout.Encoding != utf8Name}
	if sepLine.Match(sample) {
		err = s.nextLine()
	}
	s.separator, s.padded, s.noQuotes = d.separator, true, o.NoQuotes
	for ; err == nil && s.line < d.headerLine; err = s.nextRecord() {
		if len(s.ends) > 0 {
			layout.TitleRows++
		}
		if o.HeaderLine == 0 && s.filledCells() >= d.named {
			return nil, &BadFile{
				Reason: fmt.Sprintf("line %d may be data, but is above the header in line %d", s.line, d.headerLine),
				Try:    fmt.Sprintf("--header-line %d to ignore the rows above it, or --columns if the file has no header", d.headerLine),
			}
		}
	}
	if err != nil {
		return nil, err
	}
	if s.padded = d.padded; d.headerLine > 0 {
		t.names = headerNames(s)
	} else {
		for _, name := range o.Columns {
			t.names = append(t.names, trimName(name))
		}
	}
	if len(t.names) > 2 && t.names[0] == lineColumn && t.names[1] == errorColumn {
		t.first = 2
		for i := range m.columns {
			m.columns[i].notation = true
		}
	}
	t.quotesCertain = o.Quotes || len(s.quoted) > 0 || t.first > 0

	layout.Separator, layout.Padded, layout.HeaderLine, layout.Columns = string(d.separator), d.padded, d.headerLine, t.names
	return t, t.bind(m, layout)
}

// bind finds the columns of the mapping.
func (t *csvTable) bind(m *mapping, layout *Layout) error {
	if missing := m.missing(t.names); len(missing) > 0 {
		return &BadFile{Reason: "there is no column " + missing[0], Try: "--key and --value with the names of --columns"}
	}
	folded := foldAll(t.names)
	for _, c := range m.columns {
		at := c.find(t.names, folded)
		if at == ambiguous {
			return twice(c.name)
		}
		t.places = append(t.places, at)
	}
	t.needed = len(t.names)
	if m.expires >= 0 && t.places[m.expires] == t.needed-1 {
		t.needed-- // Excel omits the last cell of some rows if it is empty
	}
	seen := make(map[string]bool)
	for i, name := range t.names {
		switch {
		case i < t.first:
		case name == "":
			layout.Unused = append(layout.Unused, fmt.Sprintf("number %d, which has no name", i+1))
		case m.value >= 0 && !slices.Contains(t.places, i):
			layout.Unused = append(layout.Unused, name)
		case m.value < 0 && seen[name]:
			return twice(name)
		case !utf8.ValidString(name):
			return &BadFile{Reason: "the header is not UTF-8", Try: "--encoding windows-1252, or " + saveAsCSV}
		}
		seen[name] = true
	}

	for _, name := range layout.Unused {
		if !m.mayIgnore(name, t.places) {
			return &BadFile{Reason: "the import would leave out these columns: " + command.Abridged(strings.Join(layout.Unused, ", ")), Try: unusedAdvice}
		}
	}
	return nil
}

func twice(name string) error {
	return &BadFile{Reason: fmt.Sprintf("the header has the column %q twice", name), Try: "rename or remove one of them"}
}

func (t *csvTable) next(cells []cell) error {
	if err := t.nextRecord(); err != nil {
		return err
	}

	if bad := cmp.Or(t.checkQuotes(), t.check()); bad != nil {
		if bad.Column <= len(t.names) {
			bad.Name = t.names[bad.Column-1]
		}
		return bad
	}
	for i, at := range t.places {
		if cells[i] = (cell{}); at != absent && at < len(t.ends) {
			cells[i] = cell{kind: csvCell, text: t.cell(at), column: at + 1}
		}
	}
	return nil
}

// checkQuotes rejects a cell whose quotes may be text. Databases write TSV without quoting, so a
// value that begins with a quote takes in all rows up to a value that ends with one. Such a cell has
// at least the separators of one row. It is also valid CSV, so only the user can decide.
//
// The error is fatal, because the decision is about the whole file, and because a file of bad rows
// would have the cell without its quotes.
func (t *csvTable) checkQuotes() *BadRow {
	if t.quotesCertain || t.flaw != nil {
		return nil
	}

	quotesAreUsual := t.separator == ',' || t.separator == ';'
	for _, i := range t.quoted {
		text := t.cell(i)
		inside := bytes.Count(text, []byte{t.separator})

		var doubt string
		switch {
		case inside >= t.needed-1 && bytes.ContainsAny(text, "\r\n"):
			doubt = "the quoted cell has several lines, and may have swallowed other rows"
		case !quotesAreUsual && inside == 0 && !bytes.ContainsAny(text, "\"\r\n"):
			doubt = "the cell needs no quotes, so they may be part of its text"
		default:
			continue
		}
		return &BadRow{Line: t.line, Column: i + 1, Fatal: true, Reason: doubt + ": if quotes enclose cells, use --quotes" + orNoQuotes}
	}
	return nil
}

// check returns what is wrong with the record as a whole.
func (t *csvTable) check() *BadRow {
	bad := func(i int, reason string) *BadRow { return &BadRow{Line: t.line, Column: i + 1, Reason: reason} }
	if t.flaw != nil {
		return t.flaw
	}
	if len(t.ends) < t.needed {
		return bad(len(t.ends), fmt.Sprintf("the row ends after %d of %d columns: add the missing cells, or remove the row", len(t.ends), len(t.names)))
	}
	header := true
	for i := range t.ends {
		text := t.cell(i)
		if i >= len(t.names) && len(bytes.TrimSpace(text)) > 0 {
			return bad(i, fmt.Sprintf("the row has more cells than the header: put quotes around a cell that contains %q", t.separator))
		}
		if reason := damage(text, t.transcoded); reason != "" {
			return bad(i, reason)
		}
		header = header && (i >= len(t.names) || strings.EqualFold(trimName(string(text)), t.names[i]))
	}
	if header {
		return bad(0, "the row repeats the header: remove it")
	}
	return nil
}

func (t *csvTable) asJSON() ([]byte, error) {
	row := []byte{'{'}
	for i := t.first; i < len(t.names) && len(row) <= limits.ValueBytes; i++ {
		text, err := t.cell(i), error(nil)
		if t.first > 0 {
			text, _, err = fromNotation(text)
		}
		switch {
		case t.names[i] == "":
			continue
		case err != nil || !utf8.Valid(text):
			return nil, &BadRow{Line: t.line, Column: i + 1, Name: t.names[i], Reason: "the cell's notation yields no text: write the text itself"}
		case len(text) > limits.ValueBytes:
			return text, nil // to be rejected for its size, before escapes multiply it
		case len(row) > 1:
			row = append(row, ',')
		}
		row = appendJSON(append(appendJSON(row, t.names[i]), ':'), string(text))
	}
	return append(row, '}'), nil
}

// mangledValue reports whether a spreadsheet has probably changed the cell of a column of the mapping,
// or any cell if the column is -1.
func (t *csvTable) mangledValue(column int) bool {
	if column >= 0 {
		return mangled(t.cell(t.places[column]))
	}
	for i := t.first; i < len(t.names); i++ {
		if mangled(t.cell(i)) {
			return true
		}
	}
	return false
}
