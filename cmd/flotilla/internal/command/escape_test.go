package command

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEscaper(t *testing.T) {
	for text, want := range map[string]string{
		"plain\ttext, größer 東京\n": "plain\ttext, größer 東京\n",
		"a\x1b[2Jb\rc\x07\x7f\n":   `a\u001b[2Jb\u000dc\u0007\u007f` + "\n",
		"\u009b2J \u202egnp\n":     `\u009b2J \u202egnp` + "\n",
		"\x9b2J caf\xe9\n":         `\u009b2J caf` + "\xe9\n",
	} {
		for cut := range len(text) { // a buffer may end inside a character
			var got strings.Builder
			e := &escaper{to: &got}
			for _, part := range []string{text[:cut], text[cut:]} {
				n, err := e.Write([]byte(part))
				require.NoError(t, err)
				require.Len(t, part, n)
			}
			require.Equal(t, want, got.String())
		}
	}
}

func TestEscapedJSONHasTheSameValue(t *testing.T) {
	const name = "a\x1b\x7f\u009b\u202e"
	var text strings.Builder
	require.NoError(t, json.NewEncoder(&escaper{to: &text}).Encode(name))
	var got string
	require.NoError(t, json.Unmarshal([]byte(text.String()), &got))
	require.Equal(t, name, got)
}
