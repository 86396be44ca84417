package gateway

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// dyingGateway stands for two gateways, of which one dies after it has received a request. It
// responds to all further requests, and to the probes.
type dyingGateway struct{ requests atomic.Int32 }

func (g *dyingGateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // or the proxy has gone
	if !serveProbe(w, r, "0") && !strings.HasSuffix(r.URL.Path, "readyz") && g.requests.Add(1) == 1 {
		_ = r.Context().Value(connKey{}).(net.Conn).Close()
	}
}

// A proxy can also make the client repeat a write, by calling its stream of HTTP/2 refused.
func TestProxiesRepeatNoWriteWhoseResponseIsLost(t *testing.T) {
	withEachProxyFile(t, func(t *testing.T, file proxyFile) {
		mocks := newMockSite(t, file)

		// lose returns how often a request has arrived. Proxies treat a connection that they have
		// used before in another way, so earlier requests go the same way.
		lose := func(t *testing.T, request string, http2 bool, earlier int) (arrivals, status int) {
			g := new(dyingGateway)
			url := mocks.startProxy(t, g, g)
			transport := &http.Transport{TLSClientConfig: mocks.clientTLS.Clone(), ForceAttemptHTTP2: http2}
			defer transport.CloseIdleConnections()

			method, path, _ := strings.Cut(request, " ")
			send := func(path string) int {
				r, err := http.NewRequestWithContext(t.Context(), method, url+path, strings.NewReader("{}"))
				require.NoError(t, err)
				resp, err := transport.RoundTrip(r)
				if err != nil {
					return 0
				}
				require.NoError(t, resp.Body.Close())
				return resp.StatusCode
			}
			for range earlier {
				require.Equal(t, 200, send(path+"/readyz"))
			}
			status = send(path)
			return int(g.requests.Load()), status
		}

		for request, harmless := range map[string]bool{
			"PUT /v1/kv/a": false, "DELETE /v1/kv/a": false, "POST /v1/txn": false,
			"POST /v3/kv/txn": false, "POST /v3/lease/grant": false, "POST /etcdserverpb.KV/Put": false,
			"POST /v3/lease/keepalive": true, "POST /v3/kv/range": true, "POST /v3beta/auth/authenticate": true,
		} {
			t.Run(request, func(t *testing.T) {
				for _, way := range []struct {
					http2   bool
					earlier int
				}{{false, 0}, {false, 2}, {true, 0}, {true, 2}} {
					arrivals, status := lose(t, request, way.http2, way.earlier)
					if harmless && file.perRequest {
						assert.Equal(t, 200, status, "%+v", way)
					} else {
						assert.Equal(t, 1, arrivals, "%+v", way)
						assert.Contains(t, []int{0, 502}, status, "%+v", way)
					}
				}
			})
		}
	})
}
