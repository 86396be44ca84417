package command

import (
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

func TestTextIsReadableOnlyInATerminal(t *testing.T) {
	terminal, pipe := &Console{outIsTerminal: true}, &Console{}
	for text, want := range map[string]string{
		"port: 80\r\n":       `esc:port: 80\r\n`,
		"oui\u00a0!":         "oui\u00a0!",
		"\u06cc\u200c\u062e": "\u06cc\u200c\u062e",
		"a\u200cb":           `esc:a\u200cb`,
		"a\u202eb":           `esc:a\u202eb`,
		"\x1b[2J":            "hex:1b5b324a",
		"\xff\n":             "hex:ff0a",
	} {
		printable := Printable([]byte(text))
		require.Equal(t, want, terminal.Readable(printable))
		require.Equal(t, printable, pipe.Readable(printable))
	}
}

func FuzzReadableIsHarmlessAndExact(f *testing.F) {
	for _, seed := range []string{"hex:0a", "hex:\u3000", "\\\"'\n", "\\n\u00a0", "\u009b", "\u2028\ufffd\t"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		shown := (&Console{outIsTerminal: true}).Readable(Printable([]byte(text)))
		for _, r := range shown {
			require.False(t, unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp), "%q", shown)
		}

		parsed, err := ParseBytes(shown)
		require.NoError(t, err)
		require.Equal(t, text, string(parsed))
	})
}
