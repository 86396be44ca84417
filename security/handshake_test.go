package security_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/credentials"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func credentialsOf(t *testing.T, files security.TLS) credentials.TransportCredentials {
	t.Helper()
	c, err := files.Credentials(nil)
	require.NoError(t, err)
	return c
}

// journal is a log that servers write while a test reads it.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

func (j *journal) logger() *slog.Logger { return slog.New(slog.NewTextHandler(j, nil)) }

// both is a client's configuration whose authorities are its own and those of a server.
func both(t *testing.T, ca *securitytest.Authority, server security.TLS) security.TLS {
	t.Helper()
	files := ca.Write(t, t.TempDir(), "app", -time.Hour, time.Hour)
	more, err := os.ReadFile(server.CAPath)
	require.NoError(t, err)
	change(t, files.CAPath, func(text []byte) []byte { return append(text, more...) })
	return files
}

// Both ends name the cause, however the end of the connection reaches the client.
func TestBothEndsSayWhyTheyDoNotConnect(t *testing.T) {
	ours, foreign, hour := securitytest.New(t), securitytest.New(t), time.Hour
	trusting := func(files, whose security.TLS) security.TLS {
		files.CAPath = whose.CAPath
		return files
	}
	good := ours.Write(t, t.TempDir(), "store", -hour, hour)
	good.AllowedCN = []string{"store", "app"}
	for _, c := range []struct {
		name              string
		server, client    security.TLS
		clientSays        string
		serverSays, whose string
	}{
		{"expired", good, ours.Write(t, t.TempDir(), "app", -2*hour, -hour),
			"the server refuses our certificate: cert-path: %cert%: certificate \"CN=app\", serial ", "has expired on", "CN=app"},
		{"not yet valid", good, ours.Write(t, t.TempDir(), "app", hour/2, hour), "is not valid before", "is not valid before", "CN=app"},
		{"of another authority", good, trusting(foreign.Write(t, t.TempDir(), "app", -hour, hour), good),
			"is not signed by an authority in ca-path", "is not signed by an authority in ca-path " + good.CAPath, "CN=app"},
		{"of an authority of another name", good, trusting(securitytest.Named(t, "elsewhere").Write(t, t.TempDir(), "app", -hour, hour), good),
			"is not signed by an authority in ca-path", "no certificate of an authority in ca-path", "none"},
		{"of an authority that only the client knows", good, both(t, securitytest.Named(t, "elsewhere"), good),
			"is not signed by an authority in the server's ca-path", "no certificate of an authority in ca-path", "none"},
		{"a name that may not connect", good, ours.Write(t, t.TempDir(), "stranger", -hour, hour),
			"may not connect: security.cert-allowed-cn", "security.cert-allowed-cn does not name it", "CN=stranger"},
		{"server without the host's name", ours.Write(t, t.TempDir(), "store", -hour, hour, "kv.example"), ours.Write(t, t.TempDir(), "app", -hour, hour),
			"is not for 127.0.0.1 but for kv.example", "which is for kv.example", "CN=store"},
		{"server that has expired", ours.Write(t, t.TempDir(), "store", -2*hour, -hour), ours.Write(t, t.TempDir(), "app", -hour, hour),
			"the server's certificate \"CN=store\"", "does not accept our certificate", "CN=store"},
		{"client trusts another authority", good, foreign.Write(t, t.TempDir(), "app", -hour, hour),
			"is not signed by an authority in our ca-path", "does not accept our certificate", "CN=store"},
		{"client without TLS", good, security.TLS{}, "", "the client does not use TLS", ""},
		{"server without TLS", security.TLS{}, ours.Write(t, t.TempDir(), "app", -hour, hour), "the server does not use TLS", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			log := new(journal)
			addr := serve(t, &c.server, guard.Anyone, log.logger())
			for range 20 {
				creds := credentialsOf(t, c.client)
				err := call(t, addr, creds)
				require.Error(t, err)
				if c.clientSays == "" {
					continue
				}
				why := security.Failure(creds)
				require.NotNil(t, why, err)
				require.Contains(t, why.Error(), addr+": ")
				require.Contains(t, why.Error(), strings.ReplaceAll(c.clientSays, "%cert%", c.client.CertPath))
				require.ErrorContains(t, err, "the server")
			}
			if c.serverSays != "" {
				wait.Until(t, "the rejection is logged", func() bool { return log.String() != "" })
				text := log.String()
				require.Contains(t, text, c.serverSays)
				require.Contains(t, text, c.whose)
				require.Contains(t, text, "client=127.0.0.1:")
				require.Equal(t, 1, strings.Count(text, "\n"), "one line a minute for each address:\n%s", text)
			}
		})
	}
}

// A port for HTTP refuses as clearly, and those who only look whether it is open leave no line.
func TestListenerSaysWhomItRefuses(t *testing.T) {
	ours := securitytest.New(t)
	files := ours.Write(t, t.TempDir(), "store", -time.Hour, time.Hour)
	log := new(journal)
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	l, err := files.Internal().Listener(plain, log.logger())
	require.NoError(t, err)
	s := &http.Server{ConnContext: guard.ConnContext, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !guard.HTTPAllowed(&files, r, guard.Admin) {
			w.WriteHeader(http.StatusForbidden)
		}
	})}
	var done sync.WaitGroup
	done.Go(func() { _ = s.Serve(l) }) // ends with Close
	t.Cleanup(func() { _ = s.Close(); done.Wait() })
	get := func(scheme string, files security.TLS) (*http.Response, error) {
		config, err := files.HTTPClientConfig()
		require.NoError(t, err)
		return (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Get(scheme + "://" + plain.Addr().String())
	}

	resp, err := get("https", files)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusOK, resp.StatusCode)
	conn, err := net.Dial("tcp", plain.Addr().String())
	require.NoError(t, err)
	require.NoError(t, conn.Close())
	require.Empty(t, log.String())

	resp, err = get("http", security.TLS{})
	require.NoError(t, err)
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusBadRequest, resp.StatusCode)
	require.Contains(t, string(text), "HTTPS server")
	require.Contains(t, log.String(), "the client does not use TLS")
}

// The log says what administrators have to know, before anything fails.
func TestWatchWarns(t *testing.T) {
	ca := securitytest.New(t)
	watch := func(files security.TLS) string {
		log := new(journal)
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // it looks once
		files.Internal().Watch(ctx, security.Use{Hosts: []string{"127.0.0.1"}}, log.logger())
		return log.String()
	}
	require.Empty(t, watch(security.TLS{}))
	young := ca.Write(t, t.TempDir(), "store", 0, 50*time.Minute)
	young.AdminCN = []string{"admin"}
	require.Empty(t, watch(young))
	young.AdminCN = nil
	require.Contains(t, watch(young), "every client certificate may remove stores")
	require.Contains(t, watch(ca.Write(t, t.TempDir(), "store", -50*time.Minute, 5*time.Minute)), "expires on")
	require.Regexp(t, "level=ERROR .* has expired on", watch(ca.Write(t, t.TempDir(), "store", -50*time.Minute, -time.Minute)))
}

func TestWatchReportsNewFilesThatPeersWillReject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir, log := securitytest.New(t), t.TempDir(), new(journal)
		files := ca.Write(t, dir, "store", 0, time.Hour)
		go files.Internal().Watch(t.Context(), security.Use{Hosts: []string{"127.0.0.1"}}, log.logger())
		synctest.Wait()
		require.NotContains(t, log.String(), "ERROR")
		ca.Write(t, dir, "store", 0, time.Hour, "elsewhere.example")
		time.Sleep(5 * time.Second) //sleep: virtual time
		synctest.Wait()
		require.Regexp(t, "level=ERROR .* is not for 127.0.0.1 but for elsewhere.example", log.String())
	})
}

func TestSecondsUntilExpiryAreShown(t *testing.T) {
	files := securitytest.New(t).Write(t, t.TempDir(), "store", -time.Hour, time.Minute)
	registry := prometheus.NewRegistry()
	registry.MustRegister(files.Internal().Metrics())
	seconds := func() map[string]float64 {
		families, err := registry.Gather()
		require.NoError(t, err)
		require.Len(t, families, 1)
		require.Equal(t, "flotilla_certificate_expiry_seconds", families[0].GetName())
		found := make(map[string]float64)
		for _, m := range families[0].GetMetric() {
			found[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
		}
		return found
	}
	first := seconds()
	require.Len(t, first, 2)
	require.InDelta(t, 30, first["cert-path"], 30)
	require.InDelta(t, 3570, first["ca-path"], 30)
	securitytest.New(t).Write(t, strings.TrimSuffix(files.CertPath, "cert.pem"), "store", 0, 30*time.Minute)
	require.Greater(t, seconds()["cert-path"], 1000.0, "a new file counts at once")
}
