package member

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestCallsToPeerPortsReachOnlyMembers(t *testing.T) {
	authority, log := securitytest.New(t), slog.New(slog.DiscardHandler)
	own := authority.Write(t, t.TempDir(), "scheduler", -time.Minute, time.Hour)
	own.SchedulerCN = []string{"scheduler"}
	anyServer, err := own.HTTPClient(log)
	require.NoError(t, err)

	m := New(t.Context(), Options{Config: Config{Security: &own}, HTTP: anyServer, Logger: log})
	require.NoError(t, m.openPeerClient())
	t.Cleanup(m.Close)

	for name, want := range map[string]int64{"scheduler": 3, "store": 0} {
		files := authority.Write(t, t.TempDir(), name, -time.Minute, time.Hour)
		certificate, err := tls.LoadX509KeyPair(files.CertPath, files.KeyPath)
		require.NoError(t, err)

		var requests atomic.Int64
		port := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			requests.Add(1)
		}))
		port.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
		port.StartTLS()
		t.Cleanup(port.Close)

		// The responses are empty, so only the arrival of a request counts.
		_, _ = m.membersAt(port.URL, m.intent())
		_, _ = mover{Member: m}.whoIsAt(t.Context(), port.URL)
		m.Reaches(t.Context(), port.URL)
		require.Equal(t, want, requests.Load(), "requests to a port with the certificate of a %s", name)
	}
}
