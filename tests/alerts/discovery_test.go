package alerts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/tests/process"
)

// discovery returns the part of a job that asks each scheduler for the targets. tls may be nil.
func discovery(schedulers []string, tls *security.TLS) string {
	scheme, certificates := "http", "{}"
	if tls != nil {
		scheme, certificates = "https", tlsConfig(tls)
	}

	var sources []string
	for _, addr := range schedulers {
		sources = append(sources, fmt.Sprintf(`{url: "%s://%s/pd/api/v1/flotilla/targets", refresh_interval: 1s, tls_config: %s}`,
			scheme, addr, certificates))
	}
	return "http_sd_configs: [" + strings.Join(sources, ", ") + "]"
}

func filesDiffer(t *testing.T) {
	c := startWithGateways(t, process.ClusterOptions{}, 1)
	c.requireSilent(aMoment)

	c.restart(c.Stores[0], "--set", "raftstore.consistency-check-cycle=0s")
	require.Contains(t, c.awaitFinding("settings-differ", "").Text, "consistency-check-cycle: 0s on "+c.Stores[0].Address)
	c.awaitFiring("SettingsDiffer")

	c.run("config", "set", "raftstore.consistency-check-cycle=1s")
	c.awaitValue(`count(flotilla_raftstore_consistency_checks_total{result="same"} > 1) == 3`)
	c.awaitSilence()

	added, err := c.StartGateway(t.Context(), "--set", "gateway.request-timeout=5s")
	require.NoError(t, err)
	c.awaitValue(fmt.Sprintf("up{instance=%q} == 1", added.Address))
	require.Contains(t, c.awaitFinding("settings-differ", "").Text, "5s on "+added.Address)
}
