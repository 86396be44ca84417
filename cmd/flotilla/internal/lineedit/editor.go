package lineedit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/nyaosorg/go-readline-ny"
	"github.com/nyaosorg/go-readline-ny/keys"
)

const (
	maxLine      = 1 << 20 // characters
	maxPlainLine = 4094    // bytes; without raw mode, Linux silently cuts a longer line
)

var (
	errTooLong = errors.New("the line is too long for a terminal: send it through a pipe")
	errNotUTF8 = errors.New("the line has characters that are not UTF-8: set the terminal to UTF-8")
)

// Line is a line that the user has entered.
type Line struct {
	Text    string
	Invalid error           // if not nil, Text differs from what was typed
	Context context.Context // ends at the next Ctrl-C, or with the editor's context
}

// Editor reads lines.
type Editor struct {
	keyboard *keyboard
	screen   io.Writer
	library  *readline.Editor // nil if the terminal edits the line itself
	columns  func() int
	restore  func()

	prompt  string
	last    event  // the event that was taken last
	unread  *event // comes before those of the keyboard
	invalid error  // of the present line
}

// ReadLine returns the next line that the user does not cancel. After Ctrl-D it returns io.EOF.
func (e *Editor) ReadLine(prompt string) (Line, error) {
	read := e.readPlain
	if e.library != nil {
		read = func() (string, error) { return e.library.ReadLine(e.keyboard.session) }
	}
	for e.prompt = prompt; e.last.err == nil; {
		e.invalid = nil
		if text, err := read(); !errors.Is(err, readline.CtrlC) {
			return Line{Text: strings.TrimPrefix(text, "\ufeff"), Invalid: e.invalid, Context: e.last.ctx}, err
		}
	}
	return Line{}, e.last.err
}

// readPlain reads a line that the terminal has edited.
func (e *Editor) readPlain() (line string, err error) {
	fmt.Fprint(e.screen, e.prompt)
	for {
		switch next := e.next(); {
		case next.key == keys.CtrlC:
			fmt.Fprintln(e.screen)
			return "", readline.CtrlC
		case next.key == keys.Enter:
			return line, nil
		case e.accepts(next.text, len(line)+len(next.key+next.text) <= maxPlainLine):
			line += next.key + next.text
		}
	}
}

// accepts reports whether text may be added to the line, and records why the line is invalid.
func (e *Editor) accepts(text string, fits bool) bool {
	switch {
	case !fits:
		e.invalid = errTooLong
	case !utf8.ValidString(text):
		e.invalid = errNotUTF8
	}
	return fits
}

// DropPaste discards the rest of the pasted text from which the last line came, and reports whether
// there was any.
func (e *Editor) DropPaste() (dropped bool) {
	for e.last.pasted {
		dropped = strings.TrimSpace(e.next().text) != "" || dropped
	}
	return dropped
}

// next waits for an event that has not been canceled. From the end of the input on, it returns Ctrl-C.
func (e *Editor) next() event {
	for e.last.err == nil {
		if e.unread != nil {
			e.last, e.unread = *e.unread, nil
		} else {
			select {
			case e.last = <-e.keyboard.events:
			case <-e.keyboard.session.Done():
				e.last = event{err: context.Cause(e.keyboard.session)}
			}
		}
		if e.last.err == nil && e.last.ctx.Err() == nil {
			return e.last
		}
	}
	return event{key: keys.CtrlC}
}

// arrivedText returns the text of the last event and of those that directly follow it. Drawing a long
// line once for each of them would be slow.
func (e *Editor) arrivedText() string {
	text := []byte(e.last.text)
	for len(e.keyboard.events) > 0 && e.unread == nil && len(text) <= maxLine {
		if next := <-e.keyboard.events; next.text != "" {
			text = append(text, next.text...)
		} else {
			e.unread = &next
		}
	}
	return string(text)
}
