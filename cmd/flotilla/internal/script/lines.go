package script

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/transform"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/internal/textfile"
)

// Lines reads UTF-8, or UTF-16 with a byte order mark. A line ends with LF, CRLF or CR.
type Lines struct {
	Number int // of the last line, from 1

	decoder *textfile.Decoder
	in      *bufio.Reader
	afterCR bool
}

// NewLines returns a reader of the lines of in.
func NewLines(in io.Reader) *Lines {
	decoder := textfile.NewDecoder()
	return &Lines{decoder: decoder, in: bufio.NewReader(transform.NewReader(in, decoder))}
}

// Next returns a line as soon as its end has arrived, or io.EOF after the last one.
func (l *Lines) Next() (string, error) {
	l.Number++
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
	if err := l.decoder.Check(line); err != nil {
		return "", command.Usage(fmt.Errorf("line %d %w", l.Number, err))
	}
	return strings.TrimPrefix(string(line), "\ufeff"), nil // joined files have marks between them
}
