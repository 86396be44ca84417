package upgrade_test

import (
	"log/slog"
	"net/http"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/tests/process"
)

// The folders and the commands are those of the last release. In every mixture, all gateways accept a
// token, and reject a revoked user.
func TestTokensAndRevocationsDuringAnUpgrade(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the addresses of the hosts need Linux")
	}
	t.Parallel()
	old, ctx := released(t), within(t, 10*time.Minute)
	p, err := process.StartProduction(ctx, process.ProductionOptions{Binary: old, Dir: t.TempDir(), SeparateRoles: true})
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Kill() }) // those that still run

	_, err = p.Run(ctx, "access", "token", "enable")
	require.NoError(t, err)
	shop, err := p.AddApp(ctx, "shop", "--token")
	require.NoError(t, err)
	config, err := p.TLS.HTTPClientConfig()
	require.NoError(t, err)
	config.Certificates = nil
	withoutCertificate := network.HTTPClient(config)
	defer withoutCertificate.CloseIdleConnections()

	former, err := p.AddApp(ctx, "former")
	require.NoError(t, err)
	asFormer, err := former.Certificate.HTTPClient(slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	defer asFormer.CloseIdleConnections()

	awaitStatus := func(want int, web *http.Client, app *process.App) {
		t.Helper()
		for _, g := range p.Gateways {
			req, err := http.NewRequestWithContext(ctx, http.MethodPut, "https://"+g.Address+"/v1/kv/a?keyspace="+app.Name, nil)
			require.NoError(t, err)
			if app.Token != "" {
				req.Header.Set("Authorization", "Bearer "+app.Token)
			}
			wait.Until(t, g.Name+" responds with "+http.StatusText(want), func() bool {
				resp, err := web.Do(req)
				return err == nil && resp.Body.Close() == nil && resp.StatusCode == want
			})
		}
	}
	awaitStatus(http.StatusNoContent, asFormer, former)
	_, err = p.Run(ctx, "access", "revoke", "--user", "former", "--yes")
	require.NoError(t, err)

	for host := range p.Hosts {
		for _, role := range []*process.Role{p.Gateways[host].Role, p.Members[host].Role, p.Stores[host]} {
			replace(t, p.Cluster, role, current(t))
			awaitStatus(http.StatusNoContent, withoutCertificate, shop)
			awaitStatus(http.StatusForbidden, asFormer, former)
		}
	}
}
