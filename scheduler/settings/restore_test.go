package settings_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/settings"
)

func TestRestoreKeepsLaterChanges(t *testing.T) {
	const lost = `{"values":{"a":1,"b":1},"store_limits":{"0":{"add":1},"4":{"add":1}},"schedulers":{
		"balance-leader-scheduler":{"removed":true},"merge-region-scheduler":{"removed":true},
		"evict-leader-scheduler":{"stores":[1,2],"paused_until":"2030-01-01T00:00:00Z"}}}`
	for since, want := range map[string]string{
		`{}`: lost,
		`{"values":{"b":2},"store_limits":{"0":{"add":2}},"schedulers":{"merge-region-scheduler":{},
			"evict-leader-scheduler":{"stores":[3]},"grant-leader-scheduler":{"stores":[2]}}}`: `{"values":{"a":1,"b":2},"store_limits":{"0":{"add":2}},"schedulers":{
			"balance-leader-scheduler":{"removed":true},"merge-region-scheduler":{},
			"evict-leader-scheduler":{"stores":[1,3]},"grant-leader-scheduler":{"stores":[2]}}}`,
	} {
		c, err := settings.Decode([]byte(since))
		require.NoError(t, err)
		from, err := settings.Decode([]byte(lost))
		require.NoError(t, err)
		for range 2 { // an interrupted adoption is repeated
			c.Restore(from)
			got, err := json.Marshal(c)
			require.NoError(t, err)
			require.JSONEq(t, want, string(got))
		}
	}
}
