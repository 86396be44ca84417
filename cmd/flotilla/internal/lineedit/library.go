package lineedit

import (
	"context"
	"io"
	"unicode"
	"unicode/utf8"

	"github.com/nyaosorg/go-readline-ny"
	"github.com/nyaosorg/go-readline-ny/keys"
	"github.com/nyaosorg/go-readline-ny/moji"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"
)

// textKey is the key that the library receives in place of text.
const textKey = "text"

// minRoom is the number of columns that the library needs after the prompt, for its widest character.
const minRoom = 16

// bindings differ from those of the library. A key without a command is ignored.
var bindings = map[keys.Code]readline.Command{
	"\x1b[1~": readline.CmdBeginningOfLine, "\x1b[7~": readline.CmdBeginningOfLine, "\x1bOH": readline.CmdBeginningOfLine,
	"\x1b[4~": readline.CmdEndOfLine, "\x1b[8~": readline.CmdEndOfLine, "\x1bOF": readline.CmdEndOfLine,
	"\x1bOA": readline.CmdPreviousHistory, "\x1bOB": readline.CmdNextHistory,
	"\x1bOC": readline.CmdForwardChar, "\x1bOD": readline.CmdBackwardChar,
	"\x1b\x7f": readline.CmdBackwardKillWord,

	keys.CtrlQ: ignore, keys.CtrlV: ignore, // they would insert textKey
	keys.AltY:  ignore, // it quotes by other rules
	keys.CtrlT: ignore, // undoing it panics
}

var ignore = &readline.GoCommand{Name: "IGNORE"}

// useLibrary makes the library edit the lines.
func (e *Editor) useLibrary(history *History, complete Completer) {
	// In a sequence of joined characters, the library would change joiners and print controls unescaped.
	moji.ZeroWidthJoinSequenceOk, moji.VariationSequenceOk, moji.ModifierSequenceOk = false, false, false
	moji.SurrogatePairOk, moji.AmbiguousIsWide = true, false
	t := &tty{editor: e}
	e.library = &readline.Editor{Writer: transform.NewWriter(e.screen, runes.Map(withoutReordering)), Tty: t, History: history,
		PromptWriter: func(w io.Writer) (int, error) { return io.WriteString(w, e.prompt) },
		LineFeedWriter: func(r readline.Result, w io.Writer) (int, error) {
			if r == readline.INTR && e.last.err == nil {
				return io.WriteString(w, "^C\n")
			}
			return io.WriteString(w, "\n")
		}}
	for key, command := range bindings {
		e.library.BindKey(key, command)
	}
	e.bind(keys.CtrlI, func(b *readline.Buffer) { e.complete(b, complete) })
	e.bind(keys.CtrlR, t.search)
	e.bind(textKey, func(b *readline.Buffer) {
		if text := e.arrivedText(); e.accepts(text, len(b.Buffer)+utf8.RuneCountInString(text) <= maxLine) {
			b.InsertAndRepaint(text)
		}
	})
}

// withoutReordering replaces the bidirectional controls that the library does not escape. It counts one
// column for each of them.
func withoutReordering(r rune) rune {
	if unicode.Is(unicode.Bidi_Control, r) {
		return unicode.ReplacementChar
	}
	return r
}

func (e *Editor) bind(key keys.Code, do func(*readline.Buffer)) {
	e.library.BindKey(key, readline.AnonymousCommand(func(_ context.Context, b *readline.Buffer) readline.Result {
		do(b)
		return readline.CONTINUE
	}))
}

// tty is the terminal as the library sees it. The library opens it for each line.
type tty struct {
	editor    *Editor
	width     int
	resized   func(width, height int)
	searching bool
}

func (t *tty) IsOpen() bool { return false }
func (t *tty) Close() error { return nil }

func (t *tty) Open(resized func(width, height int)) error {
	t.resized = resized
	return nil
}

func (t *tty) Size() (width, height int, err error) {
	t.width = max(t.editor.columns(), len(t.editor.prompt)+minRoom)
	return t.width, 0, nil
}

func (t *tty) GetKey() (string, error) {
	for {
		next, before := t.editor.next(), t.width
		if t.searching {
			return t.searchKey(next), nil
		}
		if width, _, _ := t.Size(); width != before {
			t.resized(width, 0)
		}
		if next.text != "" {
			return textKey, nil
		}
		if _, unbound := t.editor.library.LookupCommand(next.key).(readline.SelfInserter); !unbound {
			return next.key, nil
		}
	}
}

func (t *tty) search(b *readline.Buffer) {
	t.searching = true
	readline.CmdISearchBackward.Call(t.editor.last.ctx, b)
	t.searching = false
}

// searchKey passes text to the search one character at a time. As in Bash, a key that the search does
// not use ends it, and then applies to the line that was found.
func (t *tty) searchKey(next event) string {
	switch next.key {
	case "":
		first, size := utf8.DecodeRuneInString(next.text)
		if next.text = next.text[size:]; next.text != "" {
			t.editor.unread = &next
		}
		return string(first)
	case keys.Backspace, keys.CtrlH, keys.CtrlG, keys.CtrlR, keys.CtrlS, pasteBegin, pasteEnd:
		return next.key
	}
	t.editor.unread = &next
	return keys.Enter
}
