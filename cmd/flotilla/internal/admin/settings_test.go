package admin

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestEveryWayToNameTheNumberOfReplicasIsNoticed(t *testing.T) {
	for arg, want := range map[string]int{
		"max-replicas=1": 1, "replication.max-replicas=2": 2, `max-replicas="4"`: 4, "max-replicas=null": 0,
		"max-replicas=0": -1, "max-replicas=few": -1, "replicas=1": -1, "leader-schedule-limit=1": -1,
	} {
		key, value, err := parseSetting(arg)
		require.NoError(t, err)
		replicas, named := wantedReplicas(map[string]any{key: value, "region-rest-time": "1s"})
		require.Equal(t, want >= 0, named, arg)
		require.Equal(t, max(want, 0), replicas, arg)
	}
}

func TestOnlySurplusReplicasAreAnnounced(t *testing.T) {
	require.Equal(t, "replication.max-replicas falls from 5 to 3: the scheduler will delete 26 of the 65 replicas of 13 regions", describeDeletion(5, 3, 13, 65))
	require.Empty(t, describeDeletion(5, 3, 13, 39), "there were never more than three stores")
}

// A scheduler of an earlier release does not tell a default from a value in its file.
func TestTheSourceOfASettingIsNotGuessed(t *testing.T) {
	var list []admin.Setting
	require.NoError(t, json.Unmarshal([]byte(`[{"key":"replication.max-replicas","value":3,"changed":false}]`), &list))
	var out strings.Builder
	printSettings(&out, list)
	require.Regexp(t, `max-replicas +3 +configuration`, out.String())
}
