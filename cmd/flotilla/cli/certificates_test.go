package cli

import (
	"bytes"
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// The tools name what is wrong with a certificate, at once, and take the files from the
// environment as the roles do.
func TestToolsAndTheirCertificates(t *testing.T) {
	ca, hour := securitytest.New(t), time.Hour
	cfg := server.DefaultConfig()
	cfg.DataDir, cfg.ClientURLs, cfg.StatusAddr = t.TempDir(), "https://127.0.0.1:0", ""
	cfg.Security = ca.Write(t, t.TempDir(), "scheduler", -hour, hour)
	cfg.Security.AdminCN = []string{"admin"}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := server.Start(ctx, server.Options{Config: cfg})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })

	tool := func(files security.TLS, args ...string) (int, string) {
		t.Setenv("FLOTILLA_SECURITY_CA_PATH", files.CAPath)
		t.Setenv("FLOTILLA_SECURITY_CERT_PATH", files.CertPath)
		t.Setenv("FLOTILLA_SECURITY_KEY_PATH", files.KeyPath)
		var out, failed bytes.Buffer

		// Nobody replaces a certificate while a command waits, so the command must not use its timeout.
		ended := make(chan int, 1)
		go func() {
			ended <- Options{}.run(append(args, "--scheduler", s.Addr(), "--timeout", "1h"), &out, &failed)
		}()
		wait.Until(t, "the command has ended", func() bool { return len(ended) > 0 })
		return <-ended, out.String() + failed.String()
	}
	good := ca.Write(t, t.TempDir(), "app", -hour, hour)
	code, text := tool(good, "store", "list")
	require.Zero(t, code, text)
	code, text = tool(good, "store", "remove", "7")
	require.Equal(t, command.ExitDenied, code, text)
	code, text = tool(good, "txn", "end", "7", "--dry-run")
	require.Equal(t, command.ExitDenied, code, text)
	code, text = tool(ca.Write(t, t.TempDir(), "admin", -hour, hour), "store", "remove", "7")
	require.Equal(t, command.ExitNotFound, code, text)

	expired := ca.Write(t, t.TempDir(), "app", -2*hour, -hour)
	for _, args := range [][]string{{"store", "list"}, {"kv", "get", "a"}, {"status"}} {
		code, text = tool(expired, args...)
		require.Equal(t, command.ExitDenied, code, text)
		require.Contains(t, text, expired.CertPath+`: certificate "CN=app", serial `)
		require.Contains(t, text, "has expired on")
		require.NotContains(t, text, "is a scheduler running")
	}
	code, text = tool(securitytest.New(t).Write(t, t.TempDir(), "app", -hour, hour), "store", "list")
	require.Equal(t, command.ExitUnreachable, code, text)
	require.Contains(t, text, "is not signed by an authority in our ca-path")
	code, text = tool(security.TLS{}, "store", "list")
	require.Equal(t, command.ExitDenied, code, text)
	require.Contains(t, text, "the server wants TLS")
	code, text = tool(security.TLS{CAPath: good.CAPath, CertPath: good.CertPath}, "store", "list")
	require.Equal(t, command.ExitUsage, code, text)
	require.Contains(t, text, "ca-path: needs key-path as well")
	require.NoError(t, os.Remove(good.KeyPath))
	_, text = tool(good, "store", "list")
	require.Contains(t, text, "key-path: "+good.KeyPath+": no such file")

	_, text = tool(good, "store", "list", "--help")
	require.Contains(t, text, "FLOTILLA_SECURITY_CERT_PATH")
}

// --check-config finds what a role starts with, and others refuse.
func TestCheckConfigLooksAtCertificates(t *testing.T) {
	ca, hour := securitytest.New(t), time.Hour
	for want, files := range map[string]security.TLS{
		"the configuration is valid": ca.Write(t, t.TempDir(), "x", -hour, hour),
		"has expired on":             ca.Write(t, t.TempDir(), "x", -2*hour, -hour),
		"is not for 127.0.0.1":       ca.Write(t, t.TempDir(), "x", -hour, hour, "kv.example"),
	} {
		for _, role := range [][]string{{"store"}, {"scheduler", "--client-urls", "https://127.0.0.1:2379"}} {
			var out, failed bytes.Buffer
			code := Options{}.run(append(role, "--check-config", "--set", "security.ca-path="+files.CAPath, "--set", "security.cert-path="+files.CertPath,
				"--set", "security.key-path="+files.KeyPath), &out, &failed)
			require.Contains(t, failed.String(), want)
			if want != "the configuration is valid" {
				require.Equal(t, command.ExitUsage, code)
				require.Contains(t, failed.String(), "flag --set: security.cert-path: "+files.CertPath)
			}
		}
	}
}
