package cluster

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

// threeHosts is the cluster of flotilla init, whose first host survives.
type threeHosts struct {
	*process.Production
	t      *testing.T
	ctx    context.Context
	binary string
}

func startThreeHosts(t *testing.T) *threeHosts {
	testlength.SkipIfShort(t)
	t.Parallel()
	binary, err := process.Binary()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)

	p, err := process.StartProduction(ctx, process.ProductionOptions{Binary: binary, Dir: t.TempDir(), SeparateRoles: true})
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the survivor's logs end with:\n%s\n%s", p.Members[0].Tail(25), p.Stores[0].Tail(15))
		}
		_ = p.Kill() // it reports the lost servers, which have ended by themselves
	})

	h := &threeHosts{Production: p, t: t, ctx: ctx, binary: binary}
	h.await("admin", "healthy", "status", "--check")
	h.await("admin", "", "app", "add", "shop")
	h.await("shop", "", "kv", "put", "order/1", "paid")
	return h
}

func (h *threeHosts) run(args ...string) (output string, code int) {
	cmd := exec.CommandContext(h.ctx, h.binary, args...)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

// expect runs a command once.
func (h *threeHosts) expect(code int, text string, args ...string) {
	h.t.Helper()
	out, got := h.run(args...)
	h.t.Logf("flotilla %s\n%s", strings.Join(args, " "), out)
	require.Equal(h.t, code, got)
	require.Contains(h.t, out, text)
}

// await repeats a user's command until it succeeds and prints a text.
func (h *threeHosts) await(user, text string, args ...string) {
	h.t.Helper()
	wait.Passes(h.t, func(t *assert.CollectT) {
		out, code := h.run(append(args, "--client-dir", h.Path(user))...)
		require.Zero(t, code, out)
		require.Contains(t, out, text)
	})
}

func (h *threeHosts) awaitFile(text string, path ...string) {
	h.t.Helper()
	wait.Until(h.t, fmt.Sprintf("%v has %s", path, text), func() bool {
		content, _ := os.ReadFile(h.Path(h.Hosts[0], "data", strings.Join(path, "/")))
		return strings.Contains(string(content), text)
	})
}

func (h *threeHosts) kill(roles ...*process.Role) {
	for _, r := range roles {
		require.NoError(h.t, r.Kill())
	}
}

// expectKeptOut starts lost servers together, and waits until each has ended.
func (h *threeHosts) expectKeptOut(roles ...*process.Role) {
	h.t.Helper()
	for _, r := range roles {
		require.NoError(h.t, r.Restart())
	}
	for _, r := range roles {
		h.expectRemoved(r)
	}
}

func (h *threeHosts) expectRemoved(r *process.Role) {
	h.t.Helper()
	select {
	case <-r.Ended():
		require.Contains(h.t, string(r.Tail(5)), "was removed from its cluster")
	case <-time.After(time.Minute):
		h.t.Fatalf("%s still runs:\n%s", r.Name, r.Tail(15))
	}
}

// askToContinueAlone sends the command's request without its checks, with the certificate of a folder.
func (h *threeHosts) askToContinueAlone(folder ...string) error {
	web, err := h.Certificate(folder...).HTTPClient(nil)
	require.NoError(h.t, err)
	defer web.CloseIdleConnections()
	port := admin.NewClient("https://"+h.Hosts[0]+":2380", web.Do)

	var state survivor.State
	if _, err = port.Do(h.ctx, http.MethodGet, survivor.Route, nil, &state); err == nil {
		_, err = port.Do(h.ctx, http.MethodPost, survivor.Route, state.Request(state.Cluster), nil)
	}
	return err
}

func TestOneHostSurvivesAndGetsTwoNewOnes(t *testing.T) {
	h := startThreeHosts(t)
	folder := h.Path(h.Hosts[0])
	kube, err := h.AddEtcdApp(h.ctx, "kube")
	require.NoError(t, err)
	h.await("admin", "", "app", "add", "reports", "--keyspace", "shop", "--read-only")
	h.await("admin", "", "config", "set", "max-snapshot-count=41")
	h.expect(4, "is not lost", "recover", "hosts", folder, "--yes")
	require.ErrorContains(t, h.askToContinueAlone(h.Hosts[0], "scheduler"), "still have a leader")
	require.ErrorAs(t, h.askToContinueAlone("admin"), new(*url.Error), "only schedulers pass the peer port")

	// The survivor's scheduler misses the last changes, which its store receives.
	h.kill(h.Members[0].Role)
	h.await("admin", "", "config", "set", "max-snapshot-count=47")
	h.expect(4, "stored, but not confirmed", "access", "revoke", "--certificate", h.Path("reports", "cert.pem"),
		"--client-dir", h.Path("admin"))
	h.awaitFile(`count":47`, "store", "SETTINGS")
	require.NoError(t, h.WaitCaughtUp(h.ctx))
	h.kill(h.Members[1].Role, h.Members[2].Role, h.Gateways[1].Role, h.Gateways[2].Role, h.Stores[1])
	require.NoError(t, h.Members[0].Restart())
	h.expect(4, "responds at "+h.Stores[2].Address, "recover", "hosts", folder, "--yes")

	h.kill(h.Stores[2])
	h.expect(5, "flotilla recover hosts", "status", "--timeout", "2s", "--client-dir", h.Path("admin"))
	h.expect(2, "even if they were acknowledged", "recover", "hosts", folder)
	h.expect(6, "run the command again", "recover", "hosts", folder, "--yes", "--timeout", "10s")
	h.expect(4, folder+" --rebuild-etcd", "recover", "hosts", folder, "--yes")
	h.expect(0, "paid", "kv", "get", "order/1", "--client-dir", h.Path("shop"))
	h.await("admin", "flotilla keyspace restart-history kube", "status")
	h.expect(0, `"rebuilt_etcd_keyspaces":["kube"]`, "recover", "hosts", folder, "--rebuild-etcd", "-o", "json")
	h.expect(0, "0 regions recovered", "recover", "hosts", folder)

	h.Gateways = h.Gateways[:1]
	require.NoError(t, h.WaitEtcd(h.ctx, kube))
	h.await("admin", " 47", "config", "show")
	out, _ := h.run("kv", "get", "order/1", "--client-dir", h.Path("reports"))
	require.Contains(t, out, "revoked")

	// Once the lost schedulers have met the survivor, they stay out without it.
	h.expectKeptOut(h.Members[1].Role, h.Members[2].Role, h.Stores[1], h.Stores[2])
	h.kill(h.Members[0].Role, h.Stores[0])
	h.expectKeptOut(h.Members[1].Role, h.Members[2].Role)
	require.NoError(t, h.Members[0].Restart())
	require.NoError(t, h.Stores[0].Restart())
	h.await("shop", "paid", "kv", "get", "order/1") // the store must read its file before init rewrites that

	for _, old := range h.Hosts[1:] {
		host := old + "0"
		h.expect(0, host, "init", h.Path(), "--hosts", host, "--replace", old)
		for _, role := range []string{"scheduler", "store"} {
			args := []string{role, "--config", h.Path(host, role+".toml")}
			p, err := process.Start(process.Command{Name: role, Dir: t.TempDir(), Path: h.binary, Args: args})
			require.NoError(t, err)
			t.Cleanup(func() { assert.NoError(t, p.Kill()) })
		}
	}
	h.await("admin", "survives the loss of 1 store or 1 scheduler", "status", "--check")
	h.await("shop", "paid", "kv", "get", "order/1")
	h.await("admin", "store "+h.Stores[0].Address+" was started with the former schedulers", "status")

	out, _ = h.run("status", "--client-dir", h.Path("admin"))
	require.NotContains(t, out, "restart-history")
	out, _ = h.run("store", "list", "--client-dir", h.Path("admin"))
	require.Regexp(t, `(?m)^ *\d{13} `, out, "new ids must skip those that only the lost schedulers knew")
}

func TestOneStoreSurvivesAndKeepsTheLostHostsOut(t *testing.T) {
	h := startThreeHosts(t)
	folder := h.Path(h.Hosts[0])
	require.NoError(t, h.WaitCaughtUp(h.ctx))
	h.awaitFile("replicas", "store", "SETTINGS")
	h.kill(h.Members[0].Role, h.Members[1].Role, h.Members[2].Role, h.Stores[1], h.Stores[2])
	require.NoError(t, os.RemoveAll(folder+"/data/scheduler"))
	require.NoError(t, h.Members[0].Restart())

	h.expect(0, "serves again", "recover", "hosts", folder, "--yes")
	h.await("shop", "", "kv", "put", "order/1", "shipped")
	h.awaitFile("stores", "store", "LOST")

	// The lost hosts return while only the survivor's store runs, which has restarted too. A lost
	// scheduler ends at the latest when it has a majority, so the second one may keep waiting.
	h.kill(h.Members[0].Role, h.Stores[0])
	require.NoError(t, h.Stores[0].Restart())
	h.expectKeptOut(h.Stores[1], h.Stores[2])
	h.expectNoSecondCluster()

	// This scheduler has a new etcd, which has never removed the lost members.
	h.kill(h.Stores[0])
	require.NoError(t, h.Members[0].Restart())
	require.NoError(t, h.Members[0].WaitReady(h.ctx))
	h.expectNoSecondCluster()

	require.NoError(t, h.Stores[0].Restart())
	h.await("shop", "shipped", "kv", "get", "order/1")

	// With empty disks, the same hosts may join again.
	for i := 1; i < 3; i++ {
		require.NoError(t, os.RemoveAll(h.Path(h.Hosts[i], "data")))
		require.NoError(t, h.Members[i].Restart())
		require.NoError(t, h.Stores[i].Restart())
	}
	h.await("admin", "survives the loss of 1 store or 1 scheduler", "status", "--check")
}

func TestLostHostsStayOutAfterTheirCertificatesAreRevoked(t *testing.T) {
	h := startThreeHosts(t)
	require.NoError(t, h.WaitCaughtUp(h.ctx))
	h.awaitFile("replicas", "store", "SETTINGS")
	h.kill(h.Members[0].Role, h.Members[1].Role, h.Members[2].Role, h.Stores[1], h.Stores[2], h.Gateways[1].Role, h.Gateways[2].Role)
	require.NoError(t, h.Members[0].Restart())
	h.expect(0, "serves again", "recover", "hosts", h.Path(h.Hosts[0]), "--yes")

	for _, host := range h.Hosts[1:] {
		h.expect(0, "3 certificates", "host", "remove", host, "--yes", "--client-dir", h.Path("admin"))
	}
	h.expectKeptOut(h.Members[1].Role, h.Members[2].Role)
	h.await("shop", "paid", "kv", "get", "order/1")

	h.kill(h.Members[0].Role, h.Stores[0])
	h.expectKeptOut(h.Members[1].Role, h.Members[2].Role)
}

// expectNoSecondCluster starts both lost schedulers, and waits until they are no majority.
func (h *threeHosts) expectNoSecondCluster() {
	h.t.Helper()
	second, third := h.Members[1].Role, h.Members[2].Role
	require.NoError(h.t, second.Restart())
	require.NoError(h.t, third.Restart())

	select {
	case <-second.Ended():
	case <-third.Ended():
		second, third = third, second
	case <-time.After(time.Minute):
		h.t.Fatalf("both lost schedulers still run:\n%s", second.Tail(15))
	}
	h.expectRemoved(second)
	_ = third.Kill() // it may have ended too
}
