package security_test

import (
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// The members of a configuration without cert-scheduler-cn keep reaching each other, whatever their
// names. Our own certificate is "pd1".
func TestWhoPassesThePeerPort(t *testing.T) {
	ca := securitytest.New(t)
	for _, c := range []struct {
		lists        security.TLS
		caller, host string
		passes       bool
	}{
		{security.TLS{}, "pd2", "127.0.0.1", true},
		{security.TLS{}, "pd2", "localhost", true},
		{security.TLS{}, "pd2", "127.0.0.9", false},
		{security.TLS{AllowedCN: []string{"store"}, PeerCN: []string{"store"}}, "pd2", "127.0.0.1", true},
		{security.TLS{PeerCN: []string{"pd1", "pd2"}}, "pd2", "127.0.0.1", true},
		{security.TLS{PeerCN: []string{"pd1", "pd2"}}, "app", "127.0.0.1", false},
		{security.TLS{PeerCN: []string{"store"}, SchedulerCN: []string{"pd1", "pd2"}}, "pd2", "127.0.0.9", true},
		{security.TLS{PeerCN: []string{"store"}, SchedulerCN: []string{"pd1", "pd2"}}, "store", "127.0.0.1", false},
		{security.TLS{GatewayCN: []string{"gateway"}}, "gateway", "127.0.0.1", false},
	} {
		ours := ca.Write(t, t.TempDir(), "pd1", -time.Hour, time.Hour)
		ours.AllowedCN, ours.PeerCN, ours.SchedulerCN, ours.GatewayCN = c.lists.AllowedCN, c.lists.PeerCN, c.lists.SchedulerCN, c.lists.GatewayCN
		port, err := ours.Internal().PeerPort(nil)
		require.NoError(t, err)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		server := &http.Server{Handler: http.NotFoundHandler()}
		go server.Serve(port.Listener(l))

		theirs := ca.Write(t, t.TempDir(), c.caller, -time.Hour, time.Hour, c.host)
		client, err := theirs.HTTPClient(nil)
		require.NoError(t, err)
		resp, err := client.Get("https://" + l.Addr().String())
		if err == nil {
			require.NoError(t, resp.Body.Close())
		}
		require.Equal(t, c.passes, err == nil, "%+v: %v", c, err)
		require.NoError(t, server.Close())
	}
}
