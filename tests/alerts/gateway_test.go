package alerts

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

// useGateway reads a key through the first gateway twice, because a rate needs two samples.
func (c *cluster) useGateway() {
	before := c.awaitValue("sum(flotilla_gateway_requests_total) or vector(0)")
	for i := range 2 {
		url := "http://" + c.Gateways[0].Address + "/v1/kv/k"
		req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, url, nil)
		require.NoError(c.t, err)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(c.t, err)
		require.NoError(c.t, resp.Body.Close())

		c.awaitValue(fmt.Sprint("sum(flotilla_gateway_requests_total) > ", int(before)+i))
	}
}

func aGatewayIsCutOff(t *testing.T) {
	c := startWithGateways(t, process.ClusterOptions{Links: true}, 2)
	c.run("kv", "put", "--txn", "k", "v")
	c.useGateway()
	c.requireSilent(aMoment)

	c.Gateways[0].ToScheduler.Break()
	for _, link := range c.Gateways[0].ToStores {
		link.Break()
	}
	c.awaitFiring("GatewayNotReady")
	c.useGateway()
	c.awaitFiring("GatewayErrors")

	require.NoError(t, c.Gateways[1].Kill())
	c.awaitFiring("NoGatewayReady")
}

func gatewaysFail(t *testing.T) {
	c := startWithGateways(t, process.ClusterOptions{}, 2)
	await(t, func() error {
		list, _, err := c.api().Gateways(t.Context())
		if err == nil && len(list.Gateways) < 2 {
			err = fmt.Errorf("only %v have reported", list.Gateways)
		}
		return err
	})
	c.requireSilent(aMoment)

	require.NoError(t, c.Gateways[0].Kill())
	c.awaitFiring("GatewayDown")
	c.run("status", "--check")

	require.NoError(t, c.Gateways[1].Kill())
	c.awaitFiring("GatewaysDown")
	out, err := c.command("status", "--check").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "is not well: all gateways are down; 3 stores up")

	c.run("host", "forget-gateway", c.Gateways[0].Address, c.Gateways[1].Address)
	c.run("status", "--check")
}
