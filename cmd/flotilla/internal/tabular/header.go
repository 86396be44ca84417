package tabular

import (
	"bufio"
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	separators = ",;\t|"
	titleRows  = 100 // the header is one of the first so many rows
)

// dialect says how to read a file of CSV.
type dialect struct {
	separator  byte
	padded     bool
	headerLine int // 0 if there is no header
	named      int // the columns that have a name
}

// sepLine is Excel's way to name the separator, in the first line.
var sepLine = regexp.MustCompile(`^"?(?i:sep)=(.)"?[,;\t]*[\r\n]`)

// findDialect examines the beginning of a file.
func findDialect(sample []byte, m *mapping, o Options) (dialect, error) {
	candidates := separators
	if match := sepLine.FindSubmatch(sample); match != nil && canSeparate(match[1][0]) {
		candidates = string(match[1])
	}
	if o.Separator != "" {
		candidates = o.Separator
	}
	if match := badRowsHeader.FindSubmatch(sample); match != nil && canSeparate(match[1][0]) {
		candidates = string(match[1])
	} else if len(o.Columns) > 0 {
		return dialectWithoutHeader(sample, candidates, o)
	}
	var best dialect
	for _, separator := range []byte(candidates) {
		s := scanSample(sample, separator, o)
		for row := 0; row < titleRows && s.nextRecord() == nil; row++ {
			if o.HeaderLine != 0 && s.line != o.HeaderLine {
				continue
			}
			if d, ok := asHeader(s, m); ok && d.betterThan(best) {
				best = d
			}
		}
	}
	switch {
	case best.headerLine != 0:
		return best, nil
	case o.HeaderLine != 0:
		reason := fmt.Sprintf("line %d is no header with the column %s", o.HeaderLine, strings.Join(m.missing(nil), " and the column "))
		return best, &BadFile{Reason: reason, Try: "--dry-run without --header-line, which looks for the header"}
	}
	return best, noHeader(sample, candidates, m, o)
}

// betterThan prefers the earlier header. But a single cell may be a title, so it comes last.
func (d dialect) betterThan(other dialect) bool {
	if other.headerLine == 0 || (d.named > 1) != (other.named > 1) {
		return d.named > other.named
	}
	return d.headerLine < other.headerLine
}

func scanSample(sample []byte, separator byte, o Options) *scanner {
	s := &scanner{in: bufio.NewReader(bytes.NewReader(sample)), separator: separator, padded: true, noQuotes: o.NoQuotes}
	if sepLine.Match(sample) {
		_ = s.nextLine() // the sample has this line
	}
	return s
}

// asHeader reports whether the current record names all columns that the mapping needs.
func asHeader(s *scanner, m *mapping) (dialect, bool) {
	names := headerNames(s)
	d := dialect{separator: s.separator, headerLine: s.line}
	for _, name := range names {
		if name != "" {
			d.named++
		}
	}
	d.padded = s.indented > 0 && s.indented >= d.named-1
	return d, s.flaw == nil && len(m.missing(names)) == 0
}

// headerNames returns the cells of the current record as names, without empty ones at the end.
func headerNames(s *scanner) []string {
	names := s.cells()
	for i, name := range names {
		if names[0] == lineColumn { // the names of a file of bad rows are protected like its cells
			if text, _, err := fromNotation([]byte(name)); err == nil {
				name = string(text)
			}
		}
		names[i] = trimName(name)
	}
	for len(names) > 0 && names[len(names)-1] == "" {
		names = names[:len(names)-1]
	}
	return names
}

// missing returns the columns that the mapping needs and that are not among names.
func (m *mapping) missing(names []string) (missing []string) {
	folded := foldAll(names)
	for _, c := range m.columns {
		if !c.optional && !slices.Contains(folded, c.folded) {
			missing = append(missing, fmt.Sprintf("%q", c.name))
		}
	}
	return missing
}

// noHeader describes the row that comes closest to a header.
func noHeader(sample []byte, candidates string, m *mapping, o Options) error {
	e := &BadFile{Try: "--key 'user:{id}' with --value COLUMN or --value-json to use other columns, " +
		"--columns key,value if there is no header, or --dry-run to see the first row"}
	missing := m.missing(nil)
	for _, separator := range []byte(candidates) {
		s := scanSample(sample, separator, o)
		for row := 0; row < titleRows && s.nextRecord() == nil; row++ {
			names := headerNames(s)
			if lacks := m.missing(names); len(lacks) < len(missing) || len(lacks) == len(missing) && len(e.FirstRow) < min(2, len(names)) {
				missing, e.FirstRow = lacks, names
			}
		}
	}
	e.Reason = fmt.Sprintf("found no header with the column %s in the first %d rows", strings.Join(missing, " and the column "), titleRows)
	switch first := strings.Join(e.FirstRow, ""); {
	case bytes.IndexByte(sample, 0) >= 0:
		return errNotText
	case strings.ToValidUTF8(first, "") != first:
		e.Reason, e.Try = e.Reason+", and the file is not UTF-8", "--encoding windows-1252, or "+saveAsCSV
	case len(e.FirstRow) == 1:
		e.Reason += ", nor a comma, semicolon, tab or | between columns (--separator names another)"
	}
	return e
}

// dialectWithoutHeader takes the only separator that gives the first row the right number of cells.
func dialectWithoutHeader(sample []byte, candidates string, o Options) (dialect, error) {
	columns := len(o.Columns)
	var fitting []byte
	for _, separator := range []byte(candidates) {
		s := scanSample(sample, separator, o)
		if len(candidates) == 1 || s.nextRecord() == nil && s.flaw == nil && len(s.ends) == columns {
			fitting = append(fitting, separator)
		}
	}
	switch {
	case len(fitting) == 0:
		return dialect{}, &BadFile{Reason: fmt.Sprintf("no separator divides the first row into the %d columns of --columns", columns), Try: "a name for every column, or --separator"}
	case len(fitting) > 1 && columns > 1:
		return dialect{}, &BadFile{Reason: fmt.Sprintf("both %q and %q could be the separator", fitting[0], fitting[1]), Try: "--separator"}
	}
	return dialect{separator: fitting[0]}, nil
}
