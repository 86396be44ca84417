package script

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
)

// Lines reads UTF-8, or UTF-16 with a byte order mark. A line ends with LF, CRLF or CR.
type Lines struct {
	Number int // of the last line, from 1

	raw, in *bufio.Reader // before and after the conversion to UTF-8
	utf16   bool
	afterCR bool
}

// NewLines returns a reader of the lines of in.
func NewLines(in io.Reader) *Lines {
	raw := bufio.NewReader(in)
	return &Lines{raw: raw, in: bufio.NewReader(transform.NewReader(raw, unicode.BOMOverride(transform.Nop)))}
}

// Next returns a line as soon as its end has arrived, or io.EOF after the last one.
func (l *Lines) Next() (string, error) {
	if l.Number++; l.Number == 1 {
		first, err := l.raw.Peek(1)
		if errors.Is(err, io.EOF) {
			return "", io.EOF
		} else if err != nil {
			return "", fmt.Errorf("cannot read line 1: %w", err)
		}
		l.utf16 = first[0] >= 0xfe // a byte of the mark, which UTF-8 never has
	}
	for line := []byte{}; len(line) <= transaction.MaxBytes; {
		b, err := l.in.ReadByte()
		crlf := l.afterCR && b == '\n'
		switch l.afterCR = b == '\r'; {
		case errors.Is(err, io.EOF) && len(line) == 0:
			return "", io.EOF
		case crlf:
		case errors.Is(err, io.EOF), b == '\r', b == '\n':
			return l.text(line)
		case err != nil:
			return "", fmt.Errorf("cannot read line %d: %w", l.Number, err)
		default:
			line = append(line, b)
		}
	}
	return "", command.Usage(fmt.Errorf("line %d is longer than %d MiB", l.Number, transaction.MaxBytes>>20))
}

func (l *Lines) text(line []byte) (string, error) {
	const mark = "\ufeff" // tells Decode that the line is UTF-8 by now
	if _, _, err := config.Decode(append([]byte(mark), line...)); err != nil {
		return "", command.Usage(fmt.Errorf("line %d %w", l.Number, err))
	}
	if l.utf16 && strings.Contains(string(line), "\ufffd") { // the decoder's replacement for half a character
		return "", command.Usage(fmt.Errorf("line %d has a damaged character of UTF-16: correct it, or save the file as UTF-8", l.Number))
	}
	return strings.TrimPrefix(string(line), mark), nil // joined files have marks between them
}
