package doctor

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/serve"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
)

const (
	anyPort = "127.0.0.1:0"
	noHost  = "no..host:1" // malformed, so that no name server is asked
)

func run(args ...string) (exit int, stdout, stderr string) {
	var out, errs bytes.Buffer
	exit = command.Run(func(con *command.Console) *cobra.Command { return Command(con, serve.Settings) }, args, &out, &errs)
	return exit, out.String(), errs.String()
}

// verdicts runs the command, and returns "status/reason" by "check/subject".
func verdicts(t *testing.T, wantExit int, args ...string) map[string]string {
	t.Helper()
	exit, out, errs := run(append(args, "-o", "json", "--timeout", "1m")...)
	require.Equal(t, wantExit, exit, out+errs)
	var r struct{ Checks []map[string]string }
	require.NoError(t, json.Unmarshal([]byte(out), &r))
	all := make(map[string]string)
	for _, c := range r.Checks {
		all[c["check"]+"/"+c["subject"]] = c["status"] + "/" + c["reason"]
	}
	return all
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", anyPort)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// refusing returns an address without a listener. It is one end of a connection, so that no other
// test gets the port.
func refusing(t *testing.T) string {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	conn, err := dialer.Dial("tcp", listen(t).Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn.LocalAddr().String()
}

func TestFreshMachine(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("FLOTILLA_SERVER_ADDR", anyPort)
	t.Setenv("FLOTILLA_SERVER_STATUS_ADDR", "")
	t.Setenv("FLOTILLA_SCHEDULER", "")
	exit, out, errs := run("--timeout", "1m")
	require.Zero(t, exit, out+errs)
	for _, want := range []string{" sync ", " space ", " open-files ", " clock ", anyPort + ": the port is free", "no other server is named", "can run a store"} {
		require.Contains(t, out, want)
	}
	left, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestPeerThatHasNotStartedIsAWarning(t *testing.T) {
	t.Parallel()
	peer := refusing(t)
	args := []string{"scheduler", "--data-dir", t.TempDir(), "--client-urls", "http://" + anyPort, "--status-addr", "", "--peer", peer}
	require.Equal(t, "warning/refused", verdicts(t, command.ExitOK, args...)["peer/"+peer])
	verdicts(t, command.ExitPrecondition, append(args, "--strict")...)
	require.Equal(t, "warning/refused", verdicts(t, command.ExitOK, "gateway", "--addr", anyPort, "--scheduler", peer)["peer/"+peer])
}

func TestAllProblemsAreReportedAtOnce(t *testing.T) {
	t.Parallel()
	late := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat))
		http.Redirect(w, r, "http://"+noHost, http.StatusFound)
	}))
	defer late.Close()
	dir, taken, peer := t.TempDir(), listen(t).Addr().String(), late.Listener.Addr().String()
	file := filepath.Join(dir, "store.toml") // which makes the data directory a foreign one
	text := fmt.Sprintf("[server]\naddr = %q\nstatus-addr = ''\n[storage]\ndata-dir = %q\n[pd]\nendpoints = [%q]\n", taken, dir, peer)
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))

	require.Subset(t, verdicts(t, command.ExitPrecondition, "store", "--config", file, "--advertise-addr", noHost, "--peer", noHost,
		"--set", "storage.reserve-space=900TiB"), map[string]string{
		"configuration/":       "failed/unusable",
		"space/" + dir:         "failed/full",
		"port/" + taken:        "failed/in_use",
		"address/" + noHost:    "failed/unresolved",
		"peer/" + noHost:       "failed/unresolved",
		"peer/" + peer:         "failed/role",
		"clock-offset/" + peer: "warning/behind",
	})
	require.Equal(t, "failed/unwritable", verdicts(t, command.ExitPrecondition, "--config", file, "--data-dir", file)["sync/"+file])

	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1)
	after, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, text, string(after))
}

func TestBadInput(t *testing.T) {
	for says, args := range map[string][]string{
		"the nearest is store":     {"stor"},
		`--peer "host"`:            {"--peer", "host"},
		`--peer ":1"`:              {"--peer", ":1"},
		"must be positive":         {"--timeout", "0s"},
		"missing.toml":             {"scheduler", "--config", "missing.toml"},
		"server.addr":              {"store", "--addr", "host"},
		"Try: doctor store --help": {"store", "--set", "x"},
	} {
		exit, out, errs := run(args...)
		require.Equal(t, command.ExitUsage, exit, args)
		require.Empty(t, out)
		require.Contains(t, errs, says)
	}
}

func TestSilentPeer(t *testing.T) {
	t.Parallel()
	peer := setting{"--peer", listen(t).Addr().String()}
	var got contact
	for timeout := 50 * time.Millisecond; !got.connected && timeout < time.Minute; timeout *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		got = callPeer(ctx, new(security.TLS), peer)
		cancel()
	}
	require.Equal(t, "silent", judgePeer(peer, got).Reason)
}

func TestDiskThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := make(chan error)
		defer close(hang)
		got := checkStorage(t.Context(), needs{checkFiles: func() error { return <-hang }}, time.Second)
		require.Equal(t, "silent", got[0].Reason)
	})
}

// startServers starts a scheduler and a store, and returns their main ports and a status port.
func startServers(t *testing.T, tls security.TLS) (scheduler, store, status string) {
	log := slog.New(slog.DiscardHandler)
	sc := server.DefaultConfig()
	sc.DataDir, sc.ClientURLs, sc.StatusAddr, sc.Security, sc.Replication.MaxReplicas = t.TempDir(), "http://"+anyPort, "", tls, 1
	if tls.Enabled() {
		sc.ClientURLs = "https://" + anyPort
	}
	s, err := server.Start(t.Context(), server.Options{Config: sc, Logger: log})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	nc := node.DefaultConfig()
	nc.Storage.DataDir, nc.Server.Addr, nc.Server.StatusAddr, nc.Security, nc.PD.Endpoints = t.TempDir(), anyPort, anyPort, tls, []string{s.Addr()}
	n, err := node.Start(t.Context(), node.Options{Config: nc, Logger: log})
	require.NoError(t, err)
	t.Cleanup(func() { _ = n.Close(context.Background()) })
	return s.Addr(), n.Addr(), n.StatusAddr()
}

func TestRealPeers(t *testing.T) {
	t.Parallel()
	issue := func(authority string) security.TLS {
		return securitytest.Named(t, authority).Write(t, t.TempDir(), "store", -time.Hour, time.Hour, "127.0.0.1")
	}
	ours, foreign := issue("ours"), issue("foreign")
	untrusted, missing := foreign, ours
	untrusted.CAPath, missing.KeyPath = ours.CAPath, "missing.pem"
	all := map[string]security.TLS{"plaintext": {}, "ours": ours, "foreign": foreign, "untrusted": untrusted, "missing": missing}
	for servers, reasons := range map[string]map[string]string{
		"plaintext": {"plaintext": "", "ours": "tls"},
		"ours":      {"ours": "", "plaintext": "tls", "foreign": "tls", "untrusted": "tls", "missing": "unknown"},
	} {
		scheduler, store, status := startServers(t, all[servers])
		for caller, want := range reasons {
			for port, addr := range map[string]string{"scheduler": scheduler, "store": store, "status": status} {
				t.Run(fmt.Sprintf("%s calls %s %s", caller, servers, port), func(t *testing.T) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					got := callPeer(ctx, new(all[caller]), setting{"--peer", addr})
					require.Equal(t, want, judgePeer(setting{}, got).Reason, got.err)
					if want == "" && addr != store {
						require.Equal(t, passed, judgeOffset(addr, got.clock).Status)
					}
					if want == "" {
						endpoint := setting{"pd.endpoints", addr}
						verdict := judgePeer(endpoint, callPeer(ctx, new(all[caller]), endpoint))
						require.Equal(t, addr != scheduler, verdict.Reason == "role", verdict.Message)
					}
				})
			}
		}
	}
}
