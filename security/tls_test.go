package security_test

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// serve runs a health server under the configuration and the policy made of it.
func serve(t *testing.T, config *security.TLS, access guard.Access, log *slog.Logger) string {
	t.Helper()
	creds, err := config.Credentials(log)
	require.NoError(t, err)
	policy := guard.NewPolicy(config, map[string]guard.Access{"/grpc.health.v1.Health/Check": access})
	s := grpc.NewServer(grpc.Creds(creds), grpc.UnaryInterceptor(policy.Unary()), grpc.StreamInterceptor(policy.Stream()))
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var done sync.WaitGroup
	done.Go(func() { _ = s.Serve(lis) }) // ends with Stop
	t.Cleanup(func() { s.Stop(); done.Wait() })
	return lis.Addr().String()
}

func call(t *testing.T, addr string, creds credentials.TransportCredentials) error {
	t.Helper()
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(creds))
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	return err
}

func TestWhoMayConnectAndCall(t *testing.T) {
	ours, foreign := securitytest.New(t), securitytest.New(t)
	server := ours.Write(t, t.TempDir(), "store", -time.Hour, time.Hour)
	server.AllowedCN = []string{"store", "app"}
	server.PeerCN, server.SchedulerCN = []string{"store"}, []string{"scheduler"}
	open, peers := serve(t, &server, guard.Client, nil), serve(t, &server, guard.Peer, nil)
	closed := serve(t, &server, guard.Nobody, nil)

	credsOf := func(a *securitytest.Authority, name string, from, to time.Duration) credentials.TransportCredentials {
		config := a.Write(t, t.TempDir(), name, from, to)
		config.CAPath = server.CAPath // trusts our servers whoever signed it
		c, err := config.Credentials(nil)
		require.NoError(t, err)
		return c
	}
	hour := time.Hour
	for _, c := range []struct {
		who                string
		creds              credentials.TransportCredentials
		open, peers, never codes.Code
	}{
		{"plaintext", insecure.NewCredentials(), codes.Unavailable, codes.Unavailable, codes.Unavailable},
		{"app", credsOf(ours, "app", -hour, hour), codes.OK, codes.PermissionDenied, codes.PermissionDenied},
		{"store", credsOf(ours, "store", -hour, hour), codes.OK, codes.OK, codes.PermissionDenied},
		{"member, not in cert-allowed-cn", credsOf(ours, "scheduler", -hour, hour), codes.OK, codes.OK, codes.PermissionDenied},
		{"wrong name", credsOf(ours, "stranger", -hour, hour), codes.Unavailable, codes.Unavailable, codes.Unavailable},
		{"expired", credsOf(ours, "app", -2*hour, -hour), codes.Unavailable, codes.Unavailable, codes.Unavailable},
		{"not yet valid", credsOf(ours, "app", hour, 2*hour), codes.Unavailable, codes.Unavailable, codes.Unavailable},
		{"other authority", credsOf(foreign, "store", -hour, hour), codes.Unavailable, codes.Unavailable, codes.Unavailable},
	} {
		require.Equal(t, c.open, status.Code(call(t, open, c.creds)), c.who)
		require.Equal(t, c.peers, status.Code(call(t, peers, c.creds)), c.who)
		require.Equal(t, c.never, status.Code(call(t, closed, c.creds)), c.who)
	}
}

func TestEmptyListsGiveAGatewayNoOtherRole(t *testing.T) {
	config := securitytest.New(t).Write(t, t.TempDir(), "gateway", -time.Hour, time.Hour)
	config.GatewayCN = []string{"gateway"}
	creds, err := config.Credentials(nil)
	require.NoError(t, err)
	for access, want := range map[guard.Access]codes.Code{guard.Client: codes.OK, guard.Peer: codes.PermissionDenied, guard.Admin: codes.PermissionDenied} {
		require.Equal(t, want, status.Code(call(t, serve(t, &config, access, nil), creds)), access)
	}
	config.PeerCN, config.AdminCN, config.SchedulerCN = config.GatewayCN, config.GatewayCN, config.GatewayCN
	require.Len(t, security.BadFiles(config.Validate()), 3)
}

// A new pair is used at the next handshake; a broken one never is.
func TestCertificatesAreReplacedWithoutRestart(t *testing.T) {
	dir, old, fresh := t.TempDir(), securitytest.New(t), securitytest.New(t)
	server := old.Write(t, dir, "store", -time.Hour, time.Hour)
	var log bytes.Buffer
	addr := serve(t, &server, guard.Anyone, slog.New(slog.NewTextHandler(&log, nil)))

	trustsOld := old.Write(t, t.TempDir(), "app", -time.Hour, time.Hour)
	oldCreds, err := trustsOld.Credentials(nil)
	require.NoError(t, err)
	require.NoError(t, call(t, addr, oldCreds))

	require.NoError(t, os.WriteFile(server.CertPath, []byte("no certificate"), 0o600))
	require.NoError(t, call(t, addr, oldCreds))
	require.NoError(t, call(t, addr, oldCreds))
	require.Equal(t, 1, bytes.Count(log.Bytes(), []byte("level=ERROR")))

	fresh.Write(t, dir, "store", -time.Hour, time.Hour)
	trustsFresh := fresh.Write(t, t.TempDir(), "app", -time.Hour, time.Hour)
	freshCreds, err := trustsFresh.Credentials(nil)
	require.NoError(t, err)
	require.NoError(t, call(t, addr, freshCreds))
	require.Error(t, call(t, addr, oldCreds))
}

// A key that nobody may use yet gets its rights later, which leaves the times of the file as they are.
func TestNewCertificatesCountOnceTheirRightsAreMended(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("files have no mode")
	}
	dir, old, fresh := t.TempDir(), securitytest.New(t), securitytest.New(t)
	server := old.Write(t, dir, "store", -time.Hour, time.Hour)
	log := new(journal)
	addr := serve(t, &server, guard.Anyone, log.logger())
	fresh.Write(t, dir, "store", -time.Hour, time.Hour)
	require.NoError(t, os.Chmod(server.KeyPath, 0o644))
	creds := credentialsOf(t, fresh.Write(t, t.TempDir(), "app", -time.Hour, time.Hour))
	require.Error(t, call(t, addr, creds))

	require.NoError(t, os.Chmod(server.KeyPath, 0o600))
	wait.Until(t, "a call succeeds", func() bool { return call(t, addr, creds) == nil })
	require.Equal(t, 1, strings.Count(log.String(), "level=ERROR"), log.String())
}

func TestBrokenConfigurationsAreRefused(t *testing.T) {
	good := securitytest.New(t).Write(t, t.TempDir(), "store", -time.Hour, time.Hour)
	other := securitytest.New(t).Write(t, t.TempDir(), "store", -time.Hour, time.Hour)
	require.NoError(t, good.Validate())
	require.NoError(t, new(security.TLS).Validate())
	for name, change := range map[string]func(*security.TLS){
		"half":          func(c *security.TLS) { c.KeyPath = "" },
		"absent":        func(c *security.TLS) { c.CAPath += "x" },
		"not matching":  func(c *security.TLS) { c.KeyPath = other.KeyPath },
		"no authority":  func(c *security.TLS) { c.CAPath = c.KeyPath },
		"names without": func(c *security.TLS) { *c = security.TLS{AllowedCN: []string{"x"}} },
	} {
		config := good
		change(&config)
		require.Error(t, config.Validate(), name)
	}
	if runtime.GOOS != "windows" {
		require.NoError(t, os.Chmod(good.KeyPath, 0o644))
		require.ErrorContains(t, good.Validate(), "readable by every user")
	}
}

func TestMethodWithoutPolicyIsFound(t *testing.T) {
	s := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	require.Empty(t, guard.NewPolicy(nil, guard.CommonMethods()).Missing(s.GetServiceInfo()))
	require.Equal(t, []string{"/grpc.health.v1.Health/List", "/grpc.health.v1.Health/Watch"},
		guard.NewPolicy(nil, map[string]guard.Access{"/grpc.health.v1.Health/Check": guard.Anyone}).Missing(s.GetServiceInfo()))
}
