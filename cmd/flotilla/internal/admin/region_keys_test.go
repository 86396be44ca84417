package admin

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestARecoveryShowsTheApplicationsKeys(t *testing.T) {
	stored := func(key string) string { return hex.EncodeToString(mvcc.EncodeKey([]byte(key))) }
	r := &admin.Recovery{Stage: "planned", Why: `"start_key":"","end_key":""`, Plan: admin.Plan{
		ID:      "7",
		Regions: []admin.PlannedRegion{{ID: 2, EndKey: stored(`a"b`)}},
		Gone:    []admin.GoneRegion{{ID: 3, StartKey: stored(`a"b`), EndKey: stored("c")}},
	}}
	var out bytes.Buffer
	keys := command.RegionKeysOf(kind.Transactional)
	printRecovery(&out, keys, r)
	require.Regexp(t, `2 +-∞ +a"b `, out.String())
	require.Contains(t, out.String(), `region 3, from a"b to c:`)

	out.Reset()
	require.NoError(t, printWithKeys(&command.Console{Out: &out}, keys, r))
	require.Contains(t, out.String(), `{"id":2,"from":"","to":"a\"b","start_key":""`)
	require.Contains(t, out.String(), `{"id":3,"from":"a\"b","to":"c","start_key":"`)
	var read admin.Recovery
	require.NoError(t, json.Unmarshal(out.Bytes(), &read))
	require.Equal(t, *r, read)
}
