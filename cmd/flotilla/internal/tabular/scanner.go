package tabular

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"
)

// The limits of a row. The largest value of a store, 6 MiB, fits even if JSON takes six characters
// for each byte. No spreadsheet has more columns.
const (
	MaxRowBytes = 40 << 20
	MaxColumns  = 16384
)

// scanner splits text into lines, or into the records of CSV. A line ends with LF, CRLF or CR.
type scanner struct {
	in        *bufio.Reader
	separator byte // 0 for lines
	padded    bool // spaces around a cell are not part of it
	noQuotes  bool // a quote is not special

	lines   int  // the line ends that were read
	afterCR bool // the last byte was a CR, so that an LF ends no further line

	// The current record.
	line     int    // where it begins
	size     int    // its bytes in the input
	text     []byte // its cells, one after the other
	ends     []int  // where each cell ends in text
	quoted   []int  // the indexes of the cells that were in quotes
	indented int    // the cells after the first that began with a space, if padded
	flaw     *BadRow
}

func (s *scanner) cell(i int) []byte {
	if i == 0 {
		return s.text[:s.ends[0]]
	}
	return s.text[s.ends[i-1]:s.ends[i]]
}

func (s *scanner) cells() []string {
	cells := make([]string, len(s.ends))
	for i := range cells {
		cells[i] = string(s.cell(i))
	}
	return cells
}

// filledCells counts the cells that are not empty.
func (s *scanner) filledCells() (n int) {
	for i := range s.ends {
		if len(s.cell(i)) > 0 {
			n++
		}
	}
	return n
}

// read returns the next byte of the record.
func (s *scanner) read() (byte, error) {
	b, err := s.in.ReadByte()
	if err != nil {
		return 0, err
	}
	if b == '\r' || b == '\n' && !s.afterCR {
		s.lines++
	}
	s.afterCR = b == '\r'
	if s.size++; s.size > MaxRowBytes {
		return 0, s.fatal(fmt.Sprintf("the row is longer than %d MiB: look for a quote that is not closed, or for missing line ends", MaxRowBytes>>20))
	}
	return b, nil
}

// keep appends b to s.text, and with it the buffered bytes before the next stop or line end. That is
// several times faster than to read each of them.
func (s *scanner) keep(b, stop byte) {
	run, _ := s.in.Peek(min(s.in.Buffered(), MaxRowBytes-s.size))
	for i, next := range run {
		if next == stop || endsLine(next) {
			run = run[:i]
			break
		}
	}
	if need := len(s.text) + 1 + len(run); need > cap(s.text) { // append's small steps would leave much garbage
		s.text = append(make([]byte, 0, min(4*need, MaxRowBytes)), s.text...)
	}
	s.text, s.size, s.afterCR = append(append(s.text, b), run...), s.size+len(run), s.afterCR && len(run) == 0
	_, _ = s.in.Discard(len(run)) // they are buffered
}

func (s *scanner) fatal(reason string) *BadRow {
	bad := &BadRow{Line: s.line, Reason: reason, Fatal: true}
	if s.separator != 0 {
		bad.Column = len(s.ends) + 1
	}
	return bad
}

// begin starts a record, or returns io.EOF.
func (s *scanner) begin() error {
	s.line, s.size, s.text, s.ends, s.indented, s.flaw = s.lines+1, 0, s.text[:0], s.ends[:0], 0, nil
	s.quoted = s.quoted[:0]

	next, err := s.in.Peek(1)
	if err == nil && s.afterCR && next[0] == '\n' {
		_, err = s.read()
	}
	return err
}

// blank reports whether the record has only white space, or the Ctrl-Z with which DOS ends a file.
func (s *scanner) blank() bool {
	if len(s.text) > 0 && s.text[0] > ' ' && s.text[0] < utf8.RuneSelf {
		return false
	}
	return s.flaw == nil && len(bytes.TrimLeft(s.text, " \t\x1a\u00a0"+bom)) == 0
}

// atLastRecord reports whether only empty rows follow the current record.
func (s *scanner) atLastRecord() bool {
	rest, err := s.in.Peek(s.in.Size())
	return err == io.EOF && len(bytes.Trim(rest, " \t\r\n\x1a"+string(s.separator))) == 0
}

// nextLine reads the next line that is not blank into s.text.
func (s *scanner) nextLine() error {
	for {
		if err := s.begin(); err != nil {
			return err
		}
		b, err := s.read()
		for ; err == nil && !endsLine(b); b, err = s.read() {
			s.keep(b, '\n')
		}
		if err != nil && err != io.EOF {
			return err
		}
		if !s.blank() {
			return nil
		}
	}
}

// nextRecord reads the next record that is not blank.
func (s *scanner) nextRecord() error {
	for {
		if err := s.begin(); err != nil {
			return err
		}
		for more := true; more; {
			if len(s.ends) == MaxColumns {
				return s.fatal(fmt.Sprintf("the row has more than %d columns: check the separator and the line ends", MaxColumns))
			}
			end, err := s.readCell()
			if err != nil && err != io.EOF {
				return err
			}
			s.ends, more = append(s.ends, len(s.text)), err == nil && end == s.separator
		}
		if !s.blank() {
			return nil
		}
	}
}

func endsLine(b byte) bool { return b == '\n' || b == '\r' }

// readCell appends a cell to s.text, and returns the byte that ends it. A quote is special only at
// the beginning of a cell, as in spreadsheets.
func (s *scanner) readCell() (b byte, err error) {
	b, err = s.read()
	if s.padded && b == ' ' && len(s.ends) > 0 {
		s.indented++
	}
	for s.padded && b == ' ' {
		b, err = s.read()
	}
	if b == '"' && !s.noQuotes {
		s.quoted = append(s.quoted, len(s.ends))
		b, err = s.readQuoted()
	}
	unquoted := len(s.text)
	for ; err == nil && b != s.separator && !endsLine(b); b, err = s.read() {
		s.keep(b, s.separator)
	}
	if s.padded {
		s.text = s.text[:unquoted+len(bytes.TrimRight(s.text[unquoted:], " "))]
	}
	return b, err
}

const orNoQuotes = "; if quotes are text in this file, use --no-quotes"

// readQuoted appends the text up to the closing quote, and returns the byte after that.
func (s *scanner) readQuoted() (b byte, err error) {
	for opened := s.lines; ; s.keep(b, '"') {
		if b, err = s.read(); err == io.EOF {
			return 0, s.fatal("the cell's quote is never closed: close it, or check whether the file is complete" + orNoQuotes)
		} else if err != nil {
			return 0, err
		}
		if b != '"' {
			continue
		}
		if b, err = s.read(); b == '"' {
			continue
		}
		for b == ' ' {
			b, err = s.read()
		}
		switch {
		case err != nil || b == s.separator || endsLine(b):
		case s.lines > opened: // the cell has probably swallowed other rows
			return 0, s.fatal(fmt.Sprintf("the cell's quote is closed only in line %d, and text follows it: look for a missing quote", s.lines+1) + orNoQuotes)
		case s.flaw == nil:
			s.flaw = &BadRow{Line: s.line, Column: len(s.ends) + 1, Reason: `text follows the closing quote: write a quote within a quoted cell as ""` + orNoQuotes}
		}
		return b, err
	}
}
