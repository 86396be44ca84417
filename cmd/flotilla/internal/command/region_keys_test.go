package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
)

func TestAShownBoundNamesTheSameKeyAgain(t *testing.T) {
	for _, is := range []kind.Kind{"", kind.Raw, kind.Transactional, kind.Undecided} {
		keys := RegionKeysOf(is)
		for _, key := range []string{
			"a", "12345678", "a b", "a ", " a", "a  b", "-1", "-∞", "+∞", "hex:61", "\x1b[2J", "a\x00\xff", strings.Repeat("long", 100),
			string(mvcc.EncodeKey([]byte("a"))), "",
		} {
			stored := []byte(key)
			if is == kind.Transactional || is == kind.Undecided {
				stored = mvcc.EncodeKey(stored)
			}
			shown := keys.Show(stored)
			given, err := ParseRegionKey(shown)
			require.NoError(t, err)
			require.Equal(t, stored, keys.Stored(given), "%s: %q is shown as %s", is, key, shown)
			if key != "" {
				require.Equal(t, key, string(given.Key), "flotilla kv takes it too")
				require.True(t, PlainText(shown) && strings.TrimSpace(shown) == shown && shown[0] != '-' && shown != NoUpperBound, shown)
			}
		}
	}
}
