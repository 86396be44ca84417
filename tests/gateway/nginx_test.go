package gateway

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/testcluster"
)

// send sends a request with headers, given as names and values.
func (n *nginx) send(method, path, body string, headers ...string) *http.Response {
	req, err := http.NewRequestWithContext(rpcContext(n.t), method, n.url+path, strings.NewReader(body))
	require.NoError(n.t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	req.Host = req.Header.Get("Host")

	resp, err := n.web.Do(req)
	require.NoError(n.t, err)
	n.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

// expect requires a status, and returns the body.
func (g *testGateway) expect(want int, method, path, body string) string {
	g.t.Helper()
	got, text := g.do(method, path, body)
	require.Equal(g.t, want, got, "%s %.80s: %.200s", method, path, text)
	return text
}

// losingResponses returns an address at which g serves requests. While lose is set, the next
// request takes effect, and its connection closes without a response.
func losingResponses(g *testGateway, lose *atomic.Bool) string {
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: g.Addr()})
	relay.Transport = g.web.Transport
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/serving" && lose.Swap(false) {
			relay.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		relay.ServeHTTP(w, r)
	}))
	g.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestNginxNeverRepeatsAWrite(t *testing.T) {
	needNginx(t)
	g := startGateway(t, testcluster.Start(t, testcluster.Stores(1)).Endpoint())
	g.awaitProbe(g.url, 200)
	var lose atomic.Bool
	first, second := losingResponses(g, &lose), losingResponses(g, &lose)

	// nginx handles the failure of a connection that it has used before in another way.
	for _, earlierRequests := range []int{0, 2} {
		lost := func(method, path, body string, headers ...string) int {
			n := startNginx(t, nginxHTTP, first, second)
			for range earlierRequests {
				n.expect(200, "GET", "/livez", "")
			}
			lose.Store(true)
			status := n.send(method, path, body, headers...).StatusCode

			for _, name := range []string{"flotilla.log", "error.log"} {
				log, err := os.ReadFile(filepath.Join(n.dir, name))
				require.NoError(t, err)
				require.NotContains(t, string(log), "secret")
			}
			return status
		}

		require.Equal(t, 502, lost("PUT", "/v1/kv/secret", "1", "If-None-Match", "*"))
		require.Equal(t, 200, lost("GET", "/v1/kv/secret", ""))
		require.Equal(t, 502, lost("DELETE", "/v1/kv/secret", "", "If-Match", "*"))
		require.Equal(t, 404, lost("GET", "/v1/kv/secret", ""))
		require.Equal(t, 502, lost("POST", "/v1/batch", `{"operations": [{"op": "put", "key": "b", "value": "1"}]}`))
	}
}

func TestNginxPassesRequestsOnUnchanged(t *testing.T) {
	needNginx(t)
	g := startGateway(t, testcluster.Start(t, testcluster.Stores(1)).Endpoint())
	g.awaitProbe(g.url, 200)

	// The first gateway stops after it has passed the probe, so each put needs a second attempt, and the get after it does not.
	for path, value := range map[string]string{
		"a/b": "1", "a//b": "2", "a%2F%2F%2Fb": "3", "a%252Fb": "4", "a/%2E%2E/b": "5", "..%2Fwatch": "6", "a+b%20%3F%23%FF/": "7",
		strings.Repeat("%FE", 8<<10): strings.Repeat("v", maxValue),
	} {
		stopping := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serveProbe(w, r, "0") }))
		n := startNginx(t, nginxHTTP, stopping.Listener.Addr().String(), g.Addr())
		n.expect(200, "GET", "/livez", "")
		stopping.Close()
		key, err := url.PathUnescape(path)
		require.NoError(t, err)

		n.expect(204, "PUT", "/v1/kv/"+path, value)
		require.True(t, value == g.expect(200, "GET", "/v1/kv?key="+url.QueryEscape(key), ""), "%.80s", path)
		require.True(t, value == n.expect(200, "GET", "/v1/kv/"+path, ""), "%.80s", path)
	}

	n := startNginx(t, nginxHTTP, g.Addr(), g.Addr())
	for _, key := range []string{"%00", "..%2F..%2F..%2Fa"} {
		n.expect(400, "PUT", "/v1/kv/"+key, "")
		n.expect(204, "PUT", "/v1/kv?key="+key, "")
	}

	etag := n.send("GET", "/v1/kv/a/b", "").Header.Get("ETag")
	require.Equal(t, 204, n.send("PUT", "/v1/kv/a/b", "new", "If-Match", etag).StatusCode)
	require.Equal(t, "failed_precondition", n.send("PUT", "/v1/kv/a/b", "", "If-Match", etag).Header.Get("Flotilla-Error-Code"))

	for host, want := range map[string]int{"localhost": 200, "foreign.test": 403} {
		require.Equal(t, want, n.send("GET", "/v1/kv/a/b", "", "Host", host, "Sec-Fetch-Site", "same-origin").StatusCode, host)
	}
}

func TestNginxKeepsAnEventSourceConnected(t *testing.T) {
	needNginx(t)
	scheduler := testcluster.Start(t, testcluster.Stores(1)).Endpoint()
	first, second := startGateway(t, scheduler), startGateway(t, scheduler)
	second.expect(204, "PUT", "/v1/kv/a?txn=true", "before")
	first.awaitProbe(first.url, 200)
	second.awaitProbe(second.url, 200)
	n := startNginx(t, nginxHTTP, second.Addr(), first.Addr()) // the probe takes the first turn, and the watch the next

	connect := func(id string) *bufio.Reader {
		resp := n.send("GET", "/v1/watch?prefix=a", "", "Accept", "text/event-stream", "Last-Event-ID", id)
		require.Equal(t, 200, resp.StatusCode)
		require.Contains(t, resp.Header.Get("Content-Type"), "text/event-stream")
		return bufio.NewReader(resp.Body)
	}
	after := func(stream *bufio.Reader, text string) string {
		for {
			line, err := stream.ReadString('\n')
			require.NoError(t, err, "the stream has ended without %q", text)
			if _, rest, found := strings.Cut(line, text); found {
				return strings.TrimSpace(rest)
			}
		}
	}

	stream := connect("")
	id := after(stream, "id: ")
	require.Less(t, stream.Buffered(), 2048, "nginx has held the events back until its buffer was full")

	first.Close()
	_, _ = io.Copy(io.Discard, stream) // it may be cut off
	second.expect(204, "PUT", "/v1/kv/a", "meanwhile")
	for range 2 { // one of them tries the stopped gateway first
		after(connect(id), "meanwhile")
	}

	second.Close()
	stream = connect(id)
	require.Equal(t, id, after(stream, "id: "))
	require.JSONEq(t, `{"event": "error", "code": "unavailable", "error": "no gateway serves"}`, after(stream, "data: "))
	n.expect(503, "GET", "/v1/watch", "")
	require.Equal(t, 503, n.send("PUT", "/v1/kv/..%2Fwatch", "", "Accept", "text/event-stream").StatusCode)
}

func TestNginxPassesTLSThrough(t *testing.T) {
	if *nginxProgram == "" {
		t.Skip("make campaign NAME=nginx runs it")
	}
	withEachCredential(t, testNginxPassesTLSThrough)
}

func testNginxPassesTLSThrough(t *testing.T, c *securedCluster) {
	n := startNginx(t, nginxStream, refusingAddr(t), c.gateway)

	shop := c.user(t, n.addr, "shop", "orders")
	for _, txn := range []bool{false, true} {
		body, err := shop.request(shop.ctx, txn, "PUT /v1/kv/k", "")
		require.NoError(t, err)
		require.NoError(t, body.Close())
	}
	shop.expect("", "")
	c.user(t, n.addr, "auditor", "orders").expect("", "auditor.* may not write")
}
