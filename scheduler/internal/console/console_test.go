package console

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/security"
)

// ask sends a request with the given names and values of headers.
func ask(o Options, method, target string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, target, nil), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if o.Security == nil {
		o.Security = new(security.TLS)
	}
	New(o).ServeHTTP(w, r)
	return w
}

func TestEveryFileIsServedCompressedAndRevalidated(t *testing.T) {
	entries, err := fs.ReadDir(dist, "dist")
	require.NoError(t, err)
	require.NotEmpty(t, entries)
	for _, e := range entries {
		want, err := dist.ReadFile("dist/" + e.Name())
		require.NoError(t, err)
		target := "/console/" + e.Name()
		plain := ask(Options{}, "GET", target, "Accept-Encoding", "br, gzip;q=0")
		require.Equal(t, want, plain.Body.Bytes(), target)
		require.Equal(t, contentTypes[path.Ext(target)], plain.Header().Get("Content-Type"), target)

		packed := ask(Options{}, "GET", target, "Accept-Encoding", "deflate, GZIP; q=0.5")
		require.Equal(t, "gzip", packed.Header().Get("Content-Encoding"))
		unpacker, err := gzip.NewReader(packed.Body)
		require.NoError(t, err)
		got, err := io.ReadAll(unpacker)
		require.NoError(t, err)
		require.Equal(t, want, got, target)

		tag := packed.Header().Get("ETag")
		require.Equal(t, "no-cache", packed.Header().Get("Cache-Control"))
		require.Equal(t, http.StatusNotModified, ask(Options{}, "GET", target, "Accept-Encoding", "gzip", "If-None-Match", tag).Code)
		require.Equal(t, http.StatusOK, ask(Options{}, "GET", target, "If-None-Match", tag).Code, "the tag is that of other bytes")
	}
}

func TestARequestForTheGatewayIsToldWhereItBelongs(t *testing.T) {
	w := ask(Options{}, "PUT", "/v1/kv/greeting")
	require.Equal(t, http.StatusNotFound, w.Code)
	require.Equal(t, errcode.NoRoute, w.Header().Get(errcode.Header), "not_found would mean that the key is missing")
	require.Contains(t, w.Body.String(), "gateway")
}

func TestEveryResponseRestrictsThePage(t *testing.T) {
	for target, status := range map[string]int{
		"/": 302, "/console": 302, "/console/": 200, "/console/info": 200,
		"/console/missing.js": 404, "/console/dist/index.html": 404, "/console/..%2fdoc.go": 404, "/metrics": 404,
	} {
		w := ask(Options{}, "GET", target)
		require.Equal(t, status, w.Code, target)
		if status == http.StatusFound {
			require.Equal(t, "/console/", w.Header().Get("Location"))
		}
		require.Equal(t, "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "+
			"base-uri 'none'; form-action 'none'; frame-ancestors 'none'", w.Header().Get("Content-Security-Policy"), target)
		require.Equal(t, "nosniff", w.Header().Get("X-Content-Type-Options"), target)
		require.Equal(t, "no-referrer", w.Header().Get("Referrer-Policy"), target)
	}
}

func TestInfoDescribesTheMemberAndTheCaller(t *testing.T) {
	o := Options{Member: "s1", Release: "v1", Addr: defaultScheduler, Browse: func() bool { return true }}
	require.JSONEq(t, `{"member": "s1", "release": "v1", "flags": "", "admin": true, "browse": true, "demo": false}`,
		ask(o, "GET", "/console/info").Body.String())
	o.Addr, o.Security = "10.0.0.1:2379", &security.TLS{CAPath: "ca.pem"} // and the caller has no certificate
	require.JSONEq(t, `{"member": "s1", "release": "v1", "flags": "--scheduler 10.0.0.1:2379", "admin": false, "browse": false, "demo": false}`,
		ask(o, "GET", "/console/info").Body.String())
}

// recordedStores has only store 4.
type recordedStores struct{ calls []string }

func (s *recordedStores) Kill(_ context.Context, id uint64) error    { return s.record("kill", id) }
func (s *recordedStores) Restart(_ context.Context, id uint64) error { return s.record("restart", id) }

func (s *recordedStores) record(what string, id uint64) error {
	if id != 4 {
		return errcode.New(errcode.NotFound, "no such store")
	}
	s.calls = append(s.calls, fmt.Sprint(what, " ", id))
	return nil
}

func TestOnlyTheDemoKillsStores(t *testing.T) {
	require.Equal(t, http.StatusNotFound, ask(Options{}, "POST", "/console/demo/stores/4/kill").Code)
	stores := new(recordedStores)
	o := Options{Demo: stores}
	require.Equal(t, http.StatusMethodNotAllowed, ask(o, "GET", "/console/demo/stores/4/kill").Code)
	require.Equal(t, http.StatusBadRequest, ask(o, "POST", "/console/demo/stores/four/kill").Code)
	require.JSONEq(t, `{"error": "no such store"}`, ask(o, "POST", "/console/demo/stores/5/kill").Body.String())
	require.Equal(t, http.StatusNoContent, ask(o, "POST", "/console/demo/stores/4/kill").Code)
	require.Equal(t, http.StatusNoContent, ask(o, "POST", "/console/demo/stores/4/restart").Code)
	require.Equal(t, []string{"kill 4", "restart 4"}, stores.calls)
}
