package settings_test

import (
	"encoding/json"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

func decode(t *testing.T, text string) *settings.Changes {
	t.Helper()
	c, err := settings.Decode([]byte(text))
	require.NoError(t, err)
	return c
}

func set(c *settings.Changes, key, value string) error {
	return c.Set(map[string]json.RawMessage{key: []byte(value)})
}

func TestValuesComeInPDsFormsToo(t *testing.T) {
	want := settings.Default()
	want.Replication.LocationLabels = []string{"zone", "host"}
	want.Schedule.EnableReplicaChecker, want.Schedule.RegionScheduleLimit, want.Schedule.MaxStoreDownTime = false, 7, quantity.Minute
	for _, text := range []string{
		`{"replication.location-labels": ["zone", "host"], "schedule.enable-replica-checker": false, "schedule.region-schedule-limit": 7, "schedule.max-store-down-time": "1m"}`,
		`{"location-labels": "zone, host", "enable-replica-checker": "false", "region-schedule-limit": "7", "max-store-down-time": "60s"}`,
	} {
		var values map[string]json.RawMessage
		require.NoError(t, json.Unmarshal([]byte(text), &values))
		c := decode(t, "")
		require.NoError(t, c.Set(values))
		require.Equal(t, want, settings.Default().With(*c).Config)
	}
}

func TestBadValuesAreRejected(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"max-replicas", "0", "replication.max-replicas: 0 is not between 1 and 15"},
		{"max-replicas", "-1", "-1 is not a whole number from 0"},
		{"max-replicas", "2.5", "2.5 is not a whole number from 0"},
		{"schedule.max-replicas", "3", "cannot be changed while the scheduler runs"},
		{"enable-replica-checker", `"perhaps"`, "is not true or false"},
		{"split-merge-interval", "5", "5 is not a duration"},
		{"location-labels", `"zone;rack"`, `"zone;rack" is not the key of a label`},
		{"location-labels", "[1]", "is not a list"},
		{"location-labels", `"zone,Zone"`, `names "Zone" twice`},
	} {
		err := set(decode(t, ""), c.key, c.value)
		require.ErrorContains(t, err, c.want)
		require.ErrorAs(t, err, new(*settings.Invalid))
	}
	c := decode(t, "")
	require.Error(t, c.Limit(1, settings.StoreLimit{Add: math.NaN()}))
	require.Error(t, c.Add(settings.EvictLeader, 0))
	require.Error(t, c.Remove(settings.EvictLeader, 4))
}

func TestAResetKeyFollowsTheConfiguration(t *testing.T) {
	config, c := settings.Default(), decode(t, "")
	config.Replication = settings.Replication{MaxReplicas: 5, LocationLabels: []string{"zone", "rack"}}
	require.NoError(t, set(c, "max-replicas", "3"))
	require.NoError(t, set(c, "location-labels", `["host"]`))
	require.Equal(t, settings.Replication{MaxReplicas: 3, LocationLabels: []string{"host"}}, config.With(*c).Replication)
	require.NoError(t, set(c, "replication.max-replicas", "null"))
	require.NoError(t, set(c, "location-labels", "null"))
	require.Equal(t, settings.Replication{MaxReplicas: 5, LocationLabels: []string{"zone", "rack"}}, config.With(*c).Replication)
}

func TestPausesGiveWayToEvictionsButNotToShorterPauses(t *testing.T) {
	c, now := decode(t, ""), time.Unix(1_700_000_000, 0)
	paused := func(name string, after time.Duration) bool {
		return settings.Default().With(*c).Paused(name, now.Add(after))
	}
	require.NoError(t, c.Add(settings.EvictLeader, 1))
	require.NoError(t, c.Pause(settings.MergeRegion, settings.Forever))
	require.NoError(t, c.Pause("all", now.Add(time.Minute)))
	require.True(t, paused(settings.EvictLeader, 0))
	require.True(t, paused(settings.MergeRegion, time.Hour))
	require.False(t, paused(settings.BalanceLeader, time.Hour))
	require.NoError(t, c.Add(settings.EvictLeader, 2))
	require.False(t, paused(settings.EvictLeader, 0))
	require.NoError(t, c.Pause("all", time.Time{}))
	require.False(t, paused(settings.MergeRegion, 0))
}

// stored is the format in the scheduler's database. Two of its values come from a later release.
const stored = `{
	"values": {"schedule.leader-schedule-limit": 2, "schedule.later": 1, "replication.max-replicas": 99},
	"schedulers": {"evict-leader-scheduler": {"stores": [4]}, "balance-leader-scheduler": {"removed": true}, "merge-region-scheduler": {"paused_until": "2030-01-01T00:00:00Z"}},
	"store_limits": {"0": {"add": 60}, "4": {"remove": 1.5}}
}`

func TestStoredChangesKeepTheirMeaning(t *testing.T) {
	c := decode(t, stored)
	s := settings.Default().With(*c)
	require.EqualValues(t, 2, s.Schedule.LeaderScheduleLimit)
	require.EqualValues(t, 3, s.Replication.MaxReplicas)
	require.True(t, s.Evicts(4) && !s.Grants(4) && !s.Exists(settings.BalanceLeader) && !s.Exists(settings.GrantLeader))
	require.True(t, s.Paused(settings.MergeRegion, time.Date(2029, 1, 1, 0, 0, 0, 0, time.UTC)))
	require.Equal(t, []settings.StoreLimit{{Add: 60}, {Remove: 1.5}}, []settings.StoreLimit{s.StoreLimit(1), s.StoreLimit(4)})
	again, err := json.Marshal(c)
	require.NoError(t, err)
	require.JSONEq(t, stored, string(again))
}

// Members of earlier releases read what is stored, and know no days.
func TestDaysAreStoredAsHours(t *testing.T) {
	c := decode(t, "")
	require.NoError(t, set(c, "max-store-down-time", `"1d12h"`))
	require.JSONEq(t, `"36h0m0s"`, string(c.Values["schedule.max-store-down-time"]))
}
