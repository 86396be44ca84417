package tabular

import (
	"bytes"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/quantity"
)

var limits = request.DefaultLimits()

// Layout is what a [Reader] has recognized. Only CSV has more than a format and an encoding.
type Layout struct {
	Format     string   `json:"format"`
	Encoding   string   `json:"encoding"`
	Separator  string   `json:"separator,omitempty"`
	Padded     bool     `json:"padded,omitempty"` // spaces around cells are dropped, as in the header
	HeaderLine int      `json:"header_line,omitempty"`
	TitleRows  int      `json:"title_rows,omitempty"` // above the header
	Columns    []string `json:"columns,omitempty"`
	Unused     []string `json:"unused_columns,omitempty"`
}

// Reader returns the keys and values of a file.
type Reader struct {
	Layout Layout

	// These may be set before the first row is read.
	Now           time.Time // when a time to live begins
	Transactional bool      // a row that expires gets a deadline
	PrefixBytes   int       // of the keyspace, in which a key is shorter, and may be empty if it is in a notation

	literal     bool
	decimalMark string
	ttl         time.Duration
	mapping     *mapping
	scanner     *scanner
	table       table
	cells       []cell // for each column of the mapping

	decoded tally // the cells that were in a notation
}

// table is a format.
type table interface {
	// next reads a row, and sets the cells of the mapping's columns until the next call.
	next(cells []cell) error
	// asJSON returns the whole row.
	asJSON() ([]byte, error)
}

type cell struct {
	kind   cellKind
	text   []byte
	column int // its number in CSV
}

type cellKind int

const (
	noCell cellKind = iota
	csvCell
	jsonString
	jsonScalar // a number, true or false
	jsonNested
	jsonNull
)

// NewReader reads the beginning of a file. An empty file has no rows.
func NewReader(file io.Reader, o Options) (_ *Reader, err error) {
	r := &Reader{Now: time.Now(), literal: o.Literal, decimalMark: o.DecimalMark, ttl: o.TTL, scanner: new(scanner)}
	if err := o.normalize(); err != nil {
		return nil, command.Usage(err)
	}
	if r.mapping, err = newMapping(o); err != nil {
		return nil, command.Usage(err)
	}
	if r.scanner.in, r.Layout.Encoding, err = decode(file, o.Encoding); err != nil {
		return nil, err
	}
	sample, err := peek(r.scanner.in, sampleBytes)
	if err != nil {
		return nil, err
	}
	if err := checkIsText(sample); err != nil {
		return nil, err
	}

	empty := len(sample) < sampleBytes && len(bytes.TrimSpace(sample)) == 0
	if r.cells = make([]cell, len(r.mapping.columns)); empty {
		r.Layout.Format, r.table = JSONLines, &jsonTable{scanner: r.scanner, mapping: r.mapping}
	} else if o.Format == JSONLines || o.Format == "" && (jsonObject.Match(sample) || jsonArray.Match(sample)) {
		r.Layout.Format = JSONLines
		r.table, err = openJSON(r.scanner, sample, r.mapping, o, &r.Layout)
	} else {
		r.Layout.Format = CSV
		r.table, err = openCSV(r.scanner, sample, r.mapping, o, &r.Layout)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Line returns the line in which the last row begins.
func (r *Reader) Line() int { return r.scanner.line }

// Next returns the next row, which the caller may keep, or io.EOF. Reading can go on after a
// [*BadRow] that is not fatal, and after no other error.
func (r *Reader) Next() (row bulk.Row, err error) {
	if err := r.table.next(r.cells); err != nil {
		return bulk.Row{}, err
	}
	if row.Key, err = r.key(); err != nil {
		return bulk.Row{}, err
	}
	if row.Value, err = r.value(); err != nil {
		return bulk.Row{}, err
	}

	expiry, err := r.expiry()
	if err != nil {
		return bulk.Row{}, err
	}
	row.SetExpiry(expiry, r.Transactional)
	return row, nil
}

// bad returns the error for the cell of a column of the mapping, or for the whole row if column is -1.
func (r *Reader) bad(column int, reason string) error {
	if column < 0 {
		return &BadRow{Line: r.Line(), Reason: reason}
	}
	return &BadRow{Line: r.Line(), Column: r.cells[column].column, Name: r.mapping.columns[column].name, Reason: reason}
}

// content returns the bytes for which a cell stands, and whether it was in a notation.
func (r *Reader) content(column int) (text []byte, decoded bool, err error) {
	switch c := r.cells[column]; {
	case c.kind == noCell:
		return nil, false, r.bad(column, "the field is missing: add it, or choose others with --key, --value or --value-json")
	case c.kind == jsonNull:
		return nil, false, r.bad(column, "the field is null: give it a string, or remove the line")
	case !r.mapping.columns[column].notation:
		return c.text, false, nil
	}
	if text, decoded, err = fromNotation(r.cells[column].text); err != nil {
		return nil, false, r.bad(column, err.Error())
	}
	if decoded {
		r.decoded.add(r.Line())
	}
	return text, decoded, nil
}

func (r *Reader) key() (key []byte, err error) {
	last := 0
	for _, part := range r.mapping.key {
		if key = append(key, part.text...); part.column >= 0 {
			text, err := r.keyCell(part.column)
			if err != nil {
				return nil, err
			}
			key, last = append(key, text[:min(len(text), limits.KeyBytes+1)]...), part.column
		}
		if most := limits.KeyBytes - r.PrefixBytes; len(key) > most {
			return nil, r.bad(last, fmt.Sprintf("the key is longer than %v: shorten it", quantity.Size(most)))
		}
	}
	return key, nil
}

// keyCell is stricter than a value, because a row under a wrong key is lost, or replaces another.
func (r *Reader) keyCell(column int) ([]byte, error) {
	text, decoded, err := r.content(column)
	switch kind := r.cells[column].kind; {
	case err != nil:
		return nil, err
	case len(text) == 0 && (!decoded || r.PrefixBytes == 0):
		return nil, r.bad(column, "the key needs this cell, but it is empty: fill it, or remove the row")
	case kind == jsonNested:
		return nil, r.bad(column, "the key needs a string or a number here, not an object or an array")
	case kind != csvCell || decoded || r.literal:
	case len(bytes.TrimFunc(text, invisible)) < len(text):
		return nil, r.bad(column, "the key's cell begins or ends with white space: remove it, or keep it with --literal")
	case mangled(text):
		return nil, r.bad(column, "a spreadsheet has probably rounded or replaced the key's cell (like 1.23E+15 or #REF!): "+
			"format the column as text and fill it again, or keep the cell with --literal")
	case isFormattedNumber(text):
		return nil, r.bad(column, "a spreadsheet has probably formatted the key's number (like 12.0 or 1,200): "+
			"write only its digits, or keep the cell with --literal")
	case isTotalLabel(text) && r.scanner.atLastRecord():
		return nil, r.bad(column, "the last row looks like a row of totals: remove it, or keep it with --literal")
	}
	return text, nil
}

func (r *Reader) value() (value []byte, err error) {
	column, decoded := r.mapping.value, false
	if column < 0 {
		value, err = r.table.asJSON()
	} else {
		value, decoded, err = r.content(column)
	}
	if err != nil {
		return nil, err
	}
	if len(value) > limits.ValueBytes {
		return nil, r.bad(column, fmt.Sprintf("the value is larger than %v: divide it among several keys", quantity.Size(limits.ValueBytes)))
	}
	if t, ok := r.table.(*csvTable); ok && !decoded && !r.literal && t.mangledValue(column) {
		return nil, r.bad(column, "a spreadsheet has probably rounded or replaced a value (like 1.23E+15 or #REF!): "+
			"format the column as text and fill it again, or keep the cell with --literal")
	}
	return append([]byte{}, value...), nil
}

const replacement = "\ufffd"

// damage returns why text cannot be what the user has written, or "". A decoder of another encoding
// puts the replacement character in the place of invalid input.
func damage(text []byte, transcoded bool) string {
	switch {
	case !utf8.Valid(text):
		return "the text is not UTF-8: name the file's encoding, such as --encoding windows-1252, or " + saveAsCSV
	case transcoded && bytes.Contains(text, []byte(replacement)):
		return "the text is not valid in the file's encoding: check --encoding, and whether the file is complete"
	case bytes.IndexByte(text, 0) >= 0:
		return "the text has a NUL byte: check whether the file is damaged, or write binary data in hex: notation"
	}
	return ""
}
