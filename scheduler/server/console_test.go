package server_test

import (
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// publicListener is a loopback port whose connections claim to have come to a public address.
type publicListener struct{ net.Listener }

type publicConn struct{ net.Conn }

func (l publicListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return publicConn{conn}, err
}

func (publicConn) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 2379} }

func TestAPublicPortServesBrowsersUnderKnownNames(t *testing.T) {
	t.Parallel()
	c := config(t.TempDir())
	c.AdvertiseClientURLs = "http://pd.example:2379"
	s := startOn(t, c, server.Host{Listen: func(addr string) (net.Listener, error) {
		l, err := net.Listen("tcp", addr)
		return publicListener{l}, err
	}})
	for _, path := range []string{"/console/", "/pd/api/v1/config"} {
		url := "http://" + s.Addr() + path
		require.Equal(t, http.StatusOK, statusFor(t, "GET", url, "", "Host", "pd.example:2379", "Accept-Language", "en"))
		require.Equal(t, http.StatusOK, statusFor(t, "GET", url, "", "Host", "192.0.2.1:2379", "Accept-Language", "en"))
		require.Equal(t, http.StatusForbidden, statusFor(t, "GET", url, "", "Host", "other.example:2379", "Accept-Language", "en"))
		require.Equal(t, http.StatusOK, statusFor(t, "GET", url, "", "Host", "other.example:2379", "User-Agent", "curl/8"))
	}
	rebound := []string{"Host", "other.example:2379", "Origin", "http://other.example:2379"}
	require.Equal(t, http.StatusForbidden, statusFor(t, "POST", "http://"+s.Addr()+"/pd/api/v1/config", `{"replication.max-replicas": 5}`, rebound...))
}

func TestAMemberWithoutALeaderServesTheConsole(t *testing.T) {
	t.Parallel()
	alone := start(t, three(t)[0])
	for _, path := range []string{"/", "/console/", "/console/info"} {
		require.Equal(t, http.StatusOK, statusFor(t, "GET", "http://"+alone.Addr()+path, ""), path)
	}
}

// Any web page can make a browser send a GET, and any client's certificate may.
func TestNoGETChangesAnything(t *testing.T) {
	t.Parallel()
	r := newRig(t, config(t.TempDir()))
	r.split(t, r.bootstrap(t), "m")
	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	get := func(path string) string {
		resp, err := web.Get("http://" + r.Addr() + path)
		require.NoError(t, err)
		defer resp.Body.Close()
		require.Equal(t, []string{"nosniff"}, resp.Header.Values("X-Content-Type-Options"), path)
		if resp.Header.Get("Content-Type") == "text/event-stream" { // it has no end
			return ""
		}
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(body)
	}
	state := func() (pages []string) {
		for _, route := range []string{"flotilla/settings", "flotilla/plan", "flotilla/transfers/limits", "gc/safepoint", "labels", "members", "regions/count", "schedulers", "stores/limit", "operators?kind=admin"} {
			pages = append(pages, regexp.MustCompile(`"now": ".*"`).ReplaceAllString(get("/pd/api/v1/"+route), ""))
		}
		return pages
	}
	before, tried := state(), 0
	for _, route := range securitytest.Routes(t, "../api") {
		if path, ok := strings.CutPrefix(route, "GET /pd/"); ok {
			get("/pd/" + regexp.MustCompile(`\{.*?\}`).ReplaceAllString(path, "2")) // the id of a store
			tried++
		}
	}
	require.Greater(t, tried, 50)
	require.Equal(t, before, state())
	require.Contains(t, get("/pd/api/v1/flotilla/keys"), "console.browse-keys", "the key browser is off by default")
}
