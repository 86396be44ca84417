package clusterconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestValuesAreValidatedAndNormalized(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"gc.life-time", `"7d"`, `"168h0m0s"`},
		{"life-time", `"1ms"`, "less than 100ms"},
		{"life-time", `"3651d"`, "more than 87600h0m0s"},
		{"gc.enable", `"false"`, "false"},
		{"gc.enable", `"no"`, "not true or false"},
		{"gc.rows-per-sec", `"500"`, "500"},
		{"gc.rows-per-sec", `1.5`, "not a whole number"},
		{"gc.rows-per-sec", `-1`, "less than 0"},
		{"consistency-check-cycle", `0`, `"0s"`},
		{"consistency-check-max-bytes-per-sec", `1048576`, `"1MiB"`},
		{"consistency-check-max-bytes-per-sec", `0`, "less than 1B"},
	} {
		got, err := Find(c.key).Normalize([]byte(c.value))
		if err != nil {
			got = []byte(err.Error())
		}
		require.Equal(t, c.want, string(got), c)
	}

	for _, k := range Keys {
		for _, bad := range []string{``, `""`, `[1]`, `{}`} {
			if k == ClusterName.Key && len(bad) <= len(`""`) && bad != `{}` {
				continue // a cluster may have no name
			}
			_, err := k.Normalize([]byte(bad))
			require.Error(t, err, "%s=%s", k.Name, bad)
		}
	}
	require.Nil(t, Find("time"))
	require.Nil(t, Find(""))
	require.Equal(t, 7, GCRate.In(Values{GCRate.Name: []byte(`"auto"`)}, 7), "the value of another release")
}

func TestOnlyADifferentMeaningChangesAReport(t *testing.T) {
	type config struct {
		Names []string `toml:"cert-admin-cn"`
		Addr  string   `toml:"addr"`
	}
	report := func(addr string, names ...string) Values {
		return Decode(Encode(Select(config{names, addr}, "cert-")))
	}

	require.Equal(t, report("a"), report("b", []string{}...))
	require.Equal(t, report("a", "x", "y"), report("b", "y", "x"))

	long := strings.Repeat("x", maxReportBytes)
	require.NotEqual(t, report("a", long, "y"), report("a", long, "z"))
}
