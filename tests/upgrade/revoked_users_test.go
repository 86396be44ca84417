package upgrade_test

import (
	"io"
	"log/slog"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// The folders are those of 0.4.0. None of its programs admits a revoked user, or drops the revocation.
func TestNoOldProgramIgnoresARevokedUser(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the addresses of the hosts need Linux")
	}
	t.Parallel()
	old, upgraded, ctx := fourth.binary(t), current(t), within(t, 10*time.Minute)
	p, err := process.StartProduction(ctx, process.ProductionOptions{Binary: old, Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Kill() }) // those that still run
	kube, err := p.AddEtcdApp(ctx, "kube")
	require.NoError(t, err)

	flotilla := func(binary string, args ...string) string {
		out, _ := exec.CommandContext(ctx, binary, args...).CombinedOutput() // the test checks the text
		return string(out)
	}
	administer := func(args ...string) string {
		return flotilla(upgraded, append(args, "--client-dir", p.Path("admin"))...)
	}
	awaitResponse := func(url, want string) {
		t.Helper()
		web, err := kube.Certificate.HTTPClient(slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		defer web.CloseIdleConnections()
		wait.Passes(t, func(t *assert.CollectT) {
			resp, err := web.Post(url+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"YQ==","serializable":true}`))
			require.NoError(t, err)
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			require.Contains(t, string(body), want)
		})
	}

	require.Contains(t, administer("access", "revoke", "--user", "kube"), "upgrade the cluster")
	require.Contains(t, administer("app", "add", "first"), "may read and write")
	for _, m := range p.Members {
		replace(t, p.Cluster, m.Role, upgraded)
	}
	require.Contains(t, administer("access", "revoke", "--user", "kube", "--force"), "upgrade or remove store")
	require.Contains(t, administer("app", "add", "second"), "may read and write")

	for _, role := range append(slices.Clone(p.Stores), p.Gateways[0].Role) {
		replace(t, p.Cluster, role, upgraded)
	}
	wait.Until(t, "an old gateway has reported", func() bool {
		return strings.Contains(administer("access", "show", "-o", "json"), "gateway "+p.Gateways[1].Address)
	})
	require.Contains(t, administer("access", "revoke", "--user", "kube"), "upgrade gateway")
	require.Contains(t, administer("status"), "feature level 6 is in force")
	awaitResponse(kube.Endpoints[1], "revision")

	require.Contains(t, administer("access", "revoke", "--user", "kube", "--force"), "are revoked")
	require.Contains(t, flotilla(old, "cert", "renew", "--dir", p.Path()), "kube")
	awaitResponse(kube.Endpoints[0], "permission denied")
	awaitResponse(kube.Endpoints[1], "upgrade it")
	require.Empty(t, flotilla(old, "kv", "put", "a", "1", "--client-dir", p.Path("second")))

	// The old program copies the revocation, and cannot restore it.
	backups, state := t.TempDir(), "--state-dir="+t.TempDir()
	_, err = p.Run(ctx, "backup", "create", backups, state)
	require.NoError(t, err)
	require.NoError(t, p.Kill())

	target, _, _ := start(t, upgraded, 3)
	restore := append([]string{"restore", backups, state}, target.Flags()...)
	require.Contains(t, flotilla(old, restore...), "needs a newer release")
	t.Log(flotilla(upgraded, append(restore, "--without-permissions")...))
	out, err := target.Run(ctx, "access", "show")
	require.NoError(t, err)
	require.Regexp(t, `REVOKED USER.*\n kube`, string(out))
}
