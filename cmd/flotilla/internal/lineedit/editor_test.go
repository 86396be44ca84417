package lineedit

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode"

	"github.com/stretchr/testify/require"
)

// enter returns the lines that some input enters, and what the screen receives.
func enter(t *testing.T, columns int, in io.Reader) (lines []string, screen string) {
	var shown strings.Builder
	e := &Editor{keyboard: newKeyboard(t.Context()), screen: &shown, columns: func() int { return columns }}
	e.useLibrary(&History{lines: []string{"get 日本語", "scan"}}, func(_ context.Context, line string) Completion {
		if len(line) > 3 {
			return Completion{Choices: []string{"一", "two"}, Remark: line}
		}
		return Completion{Line: line + "+"}
	})
	e.keyboard.read(in)
	for {
		line, err := e.ReadLine("> ")
		if err != nil {
			return lines, shown.String()
		}
		if line.Invalid != nil {
			line.Text = line.Invalid.Error()
		}
		if lines = append(lines, line.Text); line.Text == "bad" {
			e.DropPaste()
		}
	}
}

func pasted(text string) string { return pasteBegin + text + pasteEnd }

func TestKeysEditTheLine(t *testing.T) {
	long := strings.Repeat("語x", 5000)
	for input, want := range map[string]string{
		"a\r\nb\nunfinished":               "a|b",
		"日本語\x1b[D\x7f\x1b[1~x\r":          "x日語",
		"a\x1b[15~\x1b[1;2P\x00\r":         "a",
		"\x1b[A\x1bOA\r":                   "get 日本語",
		"\x12本語\r\x12sc\x05 a\r":           "get 日本語|scan a",
		"a\t\r":                            "a+",
		"waiting\rtyped\x03new\r":          "new",
		pasted("a\t\x04\x1b[A\rb") + "c\r": "a\t\x04\x1b[A|bc",
		pasted("bad\rb\rc") + "d\r":        "bad|d",
		pasteBegin + long + "\r":           long,
		"k\xe4se\ra\r":                     errNotUTF8.Error() + "|a",
	} {
		for _, in := range []io.Reader{strings.NewReader(input), iotest.OneByteReader(strings.NewReader(input))} {
			lines, _ := enter(t, 40, in)
			require.Equal(t, want, strings.Join(lines, "|"), "%q", input)
		}
	}
	lines, _ := enter(t, 40, strings.NewReader("a\tb\r"+strings.Repeat("x", maxLine+1)+"\r"))
	require.Equal(t, []string{"a\tb", errTooLong.Error()}, lines)
}

// No input makes the editor panic, or sends its controls to the terminal.
func FuzzEditor(f *testing.F) {
	for _, control := range "\u009b\u009d\u061c\u200e\u200f\u202a\u202e\u2066\u2069\x7f\x0e" {
		f.Add(pasted("\x1b]a\u200d"+string(control))+"\t\x12"+string(control), uint8(40))
	}
	f.Add("日本語\u202e日本語日本語\x01\x06\x06\x06\x06\x06\x0b\x19\x14\x1a\x17\x1bb\x1bd\x10\x0e", uint8(1))
	f.Fuzz(func(t *testing.T, input string, columns uint8) {
		_, screen := enter(t, int(columns), strings.NewReader(input[:min(len(input), 1000)]))
		require.NotContains(t, screen, "\x1b]")
		for _, r := range screen {
			if unicode.In(r, unicode.Cc, unicode.Bidi_Control) && !strings.ContainsRune("\x1b\a\b\t\r\n", r) {
				t.Fatalf("the screen receives %U", r)
			}
		}
	})
}
