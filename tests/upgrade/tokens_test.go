package upgrade_test

import (
	"net/http"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/tests/process"
)

// Stores and schedulers of 0.4.0 hold tokens back, and its gateways go on demanding certificates.
func TestTokensWaitForTheUpgrade(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the addresses of the hosts need Linux")
	}
	t.Parallel()
	old, upgraded, ctx := fourth.binary(t), current(t), within(t, 10*time.Minute)
	p, err := process.StartProduction(ctx, process.ProductionOptions{Binary: old, Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Kill() }) // those that still run

	administer := func(args ...string) string {
		args = append(args, "--client-dir", p.Path("admin"))
		out, _ := exec.CommandContext(ctx, upgraded, args...).CombinedOutput() // the test checks the text
		return string(out)
	}
	config, err := p.TLS.HTTPClientConfig()
	require.NoError(t, err)
	config.Certificates = nil
	web := network.HTTPClient(config)
	defer web.CloseIdleConnections()

	// put returns 0 if the handshake fails.
	put := func(gateway int, token string) int {
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, "https://"+p.Gateways[gateway].Address+"/v1/kv/a", nil)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := web.Do(req)
		if err != nil {
			return 0
		}
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}

	replace(t, p.Cluster, p.Gateways[0].Role, upgraded)
	require.Zero(t, put(0, ""))
	require.Contains(t, administer("access", "token", "enable"), "has no tokens: upgrade the cluster")
	require.Contains(t, administer("app", "add", "shop", "--token"), "has no tokens: upgrade the cluster")

	for _, m := range p.Members {
		replace(t, p.Cluster, m.Role, upgraded)
	}
	require.Contains(t, administer("access", "token", "enable"), "tokens need feature level 7 on every store and scheduler: upgrade or remove store")
	require.Contains(t, administer("status"), "feature level 6 is in force")

	for _, store := range p.Stores {
		replace(t, p.Cluster, store, upgraded)
	}
	wait.Until(t, "the command names an old gateway", func() bool {
		out := administer("access", "token", "enable")
		return strings.Contains(out, "tokens are on") && strings.Contains(out, "gateway "+p.Gateways[1].Address)
	})

	token := regexp.MustCompile(`flotilla_\w+`).FindString(administer("app", "add", "shop", "--token"))
	wait.Until(t, "the new gateway accepts the token", func() bool { return put(0, token) == http.StatusNoContent })
	require.Zero(t, put(1, token))
}
