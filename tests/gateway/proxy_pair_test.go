package gateway

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// mockCluster stands for the gateways of one site. Like a rehearsal, it serves every request that it
// gets, whatever its probe says.
type mockCluster struct {
	name      string
	promotion atomic.Value // as for serveProbe
	probes    atomic.Int32
	requests  atomic.Int32
	lost      atomic.Bool // it closes connections without a response
}

func newMockCluster(name, promotion string) *mockCluster {
	c := &mockCluster{name: name}
	c.promotion.Store(promotion)
	return c
}

func (c *mockCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/serving" {
		c.probes.Add(1)
	}
	if c.lost.Load() {
		panic(http.ErrAbortHandler)
	}
	if serveProbe(w, r, c.promotion.Load().(string)) {
		return
	}

	c.requests.Add(1)
	w.Header().Set("Site", c.name)
	if r.URL.Path == "/v1/watch" {
		_, _ = io.WriteString(w, ": keep-alive\n\n") // or the proxy has gone
		_ = http.NewResponseController(w).Flush()    // likewise
		<-r.Context().Done()
	}
}

// proxiedPair is a proxy in front of two mock sites.
type proxiedPair struct {
	t    *testing.T
	file proxyFile
	url  string
	web  *http.Client // keeps its connections
}

func startProxiedPair(t *testing.T, file proxyFile, first, second *mockCluster) *proxiedPair {
	if file == nginxStream {
		t.Skip("the file cannot choose a site")
	}

	mocks := newMockSite(t, file)
	addr, _ := file.startForPair(t, mocks.certs,
		[4]string{mocks.listen(t, first), mocks.listen(t, first), mocks.listen(t, second), mocks.listen(t, second)})
	transport := &http.Transport{TLSClientConfig: mocks.clientTLS.Clone(), ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &proxiedPair{t, file, file.url(addr), &http.Client{Transport: transport, Timeout: wait.Deadline}}
}

// reached returns the site that gets a request, or "" if none does. nginx routes gRPC by its path.
func (p *proxiedPair) reached(path string) string {
	resp, err := p.web.Post(p.url+path, "application/grpc", nil)
	if err != nil {
		return ""
	}
	require.NoError(p.t, resp.Body.Close())

	site := resp.Header.Get("Site")
	if site == "" {
		require.Equal(p.t, http.StatusServiceUnavailable, resp.StatusCode)
	}
	return site
}

func (p *proxiedPair) await(site string) {
	p.t.Helper()
	for _, path := range []string{"/v1/txn", "/v3/kv/put", "/etcdserverpb.KV/Put"} {
		wait.Until(p.t, "the proxy chooses the site "+site, func() bool { return p.reached(path) == site })
	}
}

func TestProxiesFollowASwitchOfSites(t *testing.T) {
	withEachProxyFile(t, func(t *testing.T, file proxyFile) {
		east, west := newMockCluster("east", "0"), newMockCluster("west", "")
		p := startProxiedPair(t, file, east, west)
		p.await("east")
		watch, err := p.web.Get(p.url + "/v1/watch")
		require.NoError(t, err)
		defer watch.Body.Close()

		east.promotion.Store("")
		p.await("")
		if !file.perRequest { // behind nginx, the gateway ends the watch
			_, err = io.Copy(io.Discard, watch.Body)
			require.Error(t, err)
			require.NotContains(t, err.Error(), "Timeout")
		}
		require.Zero(t, west.requests.Load())

		west.promotion.Store("1")
		p.await("west")
		west.promotion.Store("")
		east.promotion.Store("2")
		p.await("east")
	})
}

func TestProxiesSendNothingToARehearsalAfterTheirStart(t *testing.T) {
	withEachProxyFile(t, func(t *testing.T, file proxyFile) {
		rehearsal := newMockCluster("east", "")
		p := startProxiedPair(t, file, rehearsal, newMockCluster("west", "1"))
		p.await("west")
		require.Zero(t, rehearsal.requests.Load())
	})
}

func TestNginxDoesNotKeepAskingALostSite(t *testing.T) {
	needNginx(t)
	east, west := newMockCluster("east", "2"), newMockCluster("west", "1")
	east.lost.Store(true)
	p := startProxiedPair(t, nginxHTTP, east, west)
	p.await("west")

	probes := east.probes.Load()
	wait.Until(t, "nginx has checked the second site several times", func() bool {
		require.Equal(t, "west", p.reached("/v1/txn"))
		return west.probes.Load() > 3
	})
	require.Equal(t, probes, east.probes.Load())

	// A switch back does not have to wait until nginx has forgotten the failure.
	east.lost.Store(false)
	west.promotion.Store("")
	soon, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	require.NoError(t, process.Poll(soon, 50*time.Millisecond, func() error {
		if site := p.reached("/v1/txn"); site != "east" {
			return fmt.Errorf("requests reach %q", site)
		}
		return nil
	}))
}

func TestProxiesAvoidAnOldSiteThatStillServes(t *testing.T) {
	withEachProxyFile(t, func(t *testing.T, file proxyFile) {
		if file.program == nginxProgram {
			t.Skip("nginx cannot compare the numbers")
		}

		east, west := newMockCluster("east", "9"), newMockCluster("west", "")
		p := startProxiedPair(t, file, east, west)
		p.await("east")
		west.promotion.Store("10")
		p.await("west")

		// The old site does not get the clients back when the new site fails.
		west.promotion.Store("")
		p.await("")
		requests, probes := east.requests.Load(), east.probes.Load()
		wait.Until(t, "the proxy has checked the old site again", func() bool {
			require.Empty(t, p.reached("/v1/txn"))
			return east.probes.Load() > probes+4
		})
		require.Equal(t, requests, east.requests.Load())
	})
}
