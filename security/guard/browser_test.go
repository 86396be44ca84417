package guard_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

func TestGuardKeepsWebPagesOut(t *testing.T) {
	guard := guard.HTTP(new(security.TLS), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, c := range []struct {
		request, local, headers string
		passes                  bool
	}{
		{"POST http://127.0.0.1:1", "127.0.0.1", "Origin=http://other.example Sec-Fetch-Site=cross-site", false},
		{"POST http://localhost:1", "127.0.0.1", "Origin=http://localhost:2 Sec-Fetch-Site=same-site", false},
		{"POST http://pd:1", "10.0.0.1", "Origin=null", false},
		{"DELETE https://pd:1", "10.0.0.1", "Origin=https://other.example", false},
		{"POST http://pd:1", "10.0.0.1", "Origin=http://pd:1", true},
		{"POST http://[::1]:1", "::1", "Origin=http://[::1]:1 Sec-Fetch-Site=same-origin", true},
		{"GET http://localhost:1", "127.0.0.1", "Sec-Fetch-Site=cross-site", true}, // a link

		// A page whose name leads to this machine.
		{"POST http://other.example:1", "127.0.0.1", "Origin=http://other.example:1", false},
		{"GET http://other.example:1", "::1", "User-Agent=Mozilla/5.0", false},
		{"GET http://localhost.other.example", "127.0.0.1", "User-Agent=curl/8 Accept-Language=", false},
		{"GET http://notlocalhost:1", "127.0.0.1", "User-Agent=Mozilla/5.0", false},
		{"GET http://pd.LOCALHOST.:1", "127.0.0.1", "User-Agent=Mozilla/5.0", true},
		{"GET https://pd:1", "127.0.0.1", "User-Agent=Mozilla/5.0", true},

		// Other programs.
		{"POST http://pd:1", "127.0.0.1", "User-Agent=curl/8", true},
		{"GET http://pd:1", "127.0.0.1", "User-Agent=Prometheus/3.0", true},
		{"POST http://pd:1", "127.0.0.1", "User-Agent=node Accept-Language=* Sec-Fetch-Mode=cors", true},
	} {
		method, url, _ := strings.Cut(c.request, " ")
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(c.local)})
		r := httptest.NewRequestWithContext(ctx, method, url, nil)
		for header := range strings.FieldsSeq(c.headers) {
			name, value, _ := strings.Cut(header, "=")
			r.Header.Set(name, value)
		}
		w := httptest.NewRecorder()
		guard.ServeHTTP(w, r)
		require.Equal(t, map[bool]int{true: http.StatusOK, false: http.StatusForbidden}[c.passes], w.Code, "%+v", c)
	}
}
