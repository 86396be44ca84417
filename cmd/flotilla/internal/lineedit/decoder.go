package lineedit

import (
	"bufio"
	"unicode/utf8"

	"github.com/nyaosorg/go-readline-ny/keys"
)

// A terminal in bracketed paste mode puts these around pasted text.
const (
	pasteBegin = "\x1b[200~"
	pasteEnd   = "\x1b[201~"
)

const (
	maxText     = 1024 // bytes in one event
	maxSequence = 32   // bytes in the escape sequence of a key
)

// decoder tells keys from text.
type decoder struct {
	in      *bufio.Reader
	pasting bool
	afterCR bool
}

// next returns the next event, which may be empty.
func (d *decoder) next() event {
	b, err := d.in.ReadByte()
	crlf := d.afterCR && b == '\n'
	switch d.afterCR = b == '\r'; {
	case err != nil, crlf:
		return event{err: err}
	case b == '\r', b == '\n':
		return event{key: keys.Enter, pasted: d.pasting}
	case b == '\x1b':
		return d.escape()
	case b == '\x03' && d.in.Buffered() == 0: // also ends a paste whose end was lost
		d.pasting = false
	case d.pasting, isText(b):
		return d.text(b)
	case b == '\t' && isText(d.arrived()) && d.arrived() != ' ': // pasted by a terminal that does not say so
		return d.text(b)
	}
	return event{key: string(rune(b))}
}

func isText(b byte) bool { return b >= ' ' && b != '\x7f' }

// arrived returns the next byte if it has arrived, and otherwise 0.
func (d *decoder) arrived() byte {
	if d.in.Buffered() == 0 {
		return 0
	}
	return d.peek()
}

// peek waits for the next byte. It returns 0 at the end of the input.
func (d *decoder) peek() byte {
	next, err := d.in.Peek(1)
	if err != nil {
		return 0
	}
	return next[0]
}

// take appends the byte that peek has returned.
func (d *decoder) take(to []byte) []byte {
	b, _ := d.in.ReadByte() // it is in the buffer
	return append(to, b)
}

// text returns the text that has arrived, in whole characters.
func (d *decoder) text(first byte) event {
	text := []byte{first}
	for start := 0; ; text = d.take(text) {
		if !utf8.FullRune(text[start:]) && !utf8.RuneStart(d.peek()) {
			continue
		}
		if start = len(text); start >= maxText || !isText(d.arrived()) {
			return event{text: string(text), pasted: d.pasting}
		}
	}
}

// escape reads the rest of an escape sequence.
func (d *decoder) escape() event {
	sequence := []byte{'\x1b'}
	for len(sequence) < maxSequence {
		b := d.peek()
		if b < ' ' || b >= utf8.RuneSelf {
			break
		}
		sequence = d.take(sequence)
		if second := len(sequence) == 2; second && b != '[' && b != 'O' || !second && b >= '@' {
			break
		}
	}
	key := string(sequence)
	if d.pasting && key != pasteEnd {
		return event{text: key, pasted: true}
	}
	d.pasting = key == pasteBegin
	return event{key: key}
}
