package script

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysThatAreReadTogether(t *testing.T) {
	for _, c := range []struct {
		script, keys string
		locks        bool
		covered      int
	}{
		{"get b;put x 1;expect a 1;cas c 1 2", "b a", false, 3},
		{"get a;rm x b;get b", "a", false, 2},
		{"get a;incr b;get b", "a", false, 2},
		{"get a;rm --yes --prefix b;get b", "a", false, 1},
		{"cas a 1 2;get a", "a", false, 1},
		{"scan;get a", "", false, 1},
		{"put a 1;get b", "", true, 1},
		{"get b;incr c;get a", "b c", true, 2},
	} {
		script, err := Read(strings.NewReader(strings.ReplaceAll(c.script, ";", "\n")))
		require.NoError(t, err)

		keys, covered := (&InTransaction{Locks: c.locks}).nextReads(script)
		require.Equal(t, c.keys, string(bytes.Join(keys, []byte(" "))), c.script)
		require.Equal(t, c.covered, covered, c.script)
	}
}
