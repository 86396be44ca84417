package cli

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestAShownBoundNamesTheSameKeyAgain(t *testing.T) {
	for _, is := range []kind.Kind{"", kind.Raw, kind.Transactional, kind.Undecided} {
		keys := regionKeysOf(is)
		for _, key := range []string{
			"a", "12345678", "a b", "a ", " a", "a  b", "-1", "-∞", "+∞", "hex:61", "\x1b[2J", "a\x00\xff", strings.Repeat("long", 100),
			string(mvcc.EncodeKey([]byte("a"))), "",
		} {
			stored := []byte(key)
			if is == kind.Transactional || is == kind.Undecided {
				stored = mvcc.EncodeKey(stored)
			}
			shown := keys.show(stored)
			given, err := parseRegionKey(shown)
			require.NoError(t, err)
			require.Equal(t, stored, keys.stored(given), "%s: %q is shown as %s", is, key, shown)
			if key != "" {
				require.Equal(t, key, string(given.key), "flotilla kv takes it too")
				require.True(t, plainText(shown) && strings.TrimSpace(shown) == shown && shown[0] != '-' && shown != noUpperBound, shown)
			}
		}
	}
}

func TestARecoveryShowsTheApplicationsKeys(t *testing.T) {
	stored := func(key string) string { return hex.EncodeToString(mvcc.EncodeKey([]byte(key))) }
	r := &admin.Recovery{Stage: "planned", Why: `"start_key":"","end_key":""`, Plan: admin.Plan{
		ID:      "7",
		Regions: []admin.PlannedRegion{{ID: 2, EndKey: stored(`a"b`)}},
		Gone:    []admin.GoneRegion{{ID: 3, StartKey: stored(`a"b`), EndKey: stored("c")}},
	}}
	var out bytes.Buffer
	keys := regionKeysOf(kind.Transactional)
	printRecovery(&out, keys, r)
	require.Regexp(t, `2 +-∞ +a"b `, out.String())
	require.Contains(t, out.String(), `region 3, from a"b to c:`)

	out.Reset()
	require.NoError(t, (&app{out: &out}).printWithKeys(keys, r))
	require.Contains(t, out.String(), `{"id":2,"from":"","to":"a\"b","start_key":""`)
	require.Contains(t, out.String(), `{"id":3,"from":"a\"b","to":"c","start_key":"`)
	var read admin.Recovery
	require.NoError(t, json.Unmarshal(out.Bytes(), &read))
	require.Equal(t, *r, read)
}
