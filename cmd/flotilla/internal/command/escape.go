package command

import (
	"fmt"
	"io"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Escaped returns a writer that passes text to w, and escapes what would control a terminal.
func Escaped(w io.Writer) io.Writer { return &escaper{to: w} }

// escaper keeps text from controlling a terminal. All output and all logs pass through one, also
// into files and pipes, because those are often shown on a terminal later.
//
// It writes control characters other than newline and tab, and those that reorder text, in the
// form \u001b. Inside a JSON or TOML string that stands for the same character.
type escaper struct {
	to io.Writer

	mu      sync.Mutex
	partial []byte // the beginning of a character that the next write completes
}

func (e *escaper) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.partial) == 0 && harmlessASCII(p) { // most of a large scan
		return e.to.Write(p)
	}
	text := append(e.partial, p...)
	safe := make([]byte, 0, len(text))
	for utf8.FullRune(text) {
		r, size := utf8.DecodeRune(text)
		if size == 1 {
			r = rune(text[0]) // a terminal may read a byte that is not UTF-8 as Latin-1
		}
		if unicode.IsControl(r) && r != '\n' && r != '\t' || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r) {
			safe = fmt.Appendf(safe, `\u%04x`, r)
		} else {
			safe = append(safe, text[:size]...)
		}
		text = text[size:]
	}
	e.partial = append([]byte(nil), text...)
	if _, err := e.to.Write(safe); err != nil {
		return 0, err
	}
	return len(p), nil
}

// harmlessASCII reports whether text consists of printable ASCII, newlines and tabs.
func harmlessASCII(text []byte) bool {
	for _, b := range text {
		if (b < ' ' || b > '~') && b != '\n' && b != '\t' {
			return false
		}
	}
	return true
}
