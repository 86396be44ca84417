package browser_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/rpc/browser"
	"github.com/flotillakv/flotilla/security/guard"
)

func TestABrowserNeedsAKnownHost(t *testing.T) {
	ask := func(tls bool, host, agent string) *httptest.ResponseRecorder {
		ok := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		r, w := httptest.NewRequest("GET", "/", nil), httptest.NewRecorder()
		r.Host = host
		r.Header.Set("User-Agent", agent)
		if agent == "Mozilla/5.0" {
			r.Header.Set("Accept-Language", "en")
		}
		guard.Origin(browser.GuardHost(ok, tls, "http://0.0.0.0:2379", "http://PD-0.example:2379", "", "status.example:2381")).ServeHTTP(w, r)
		return w
	}
	for _, host := range []string{"10.0.0.1:2379", "10.0.0.1", "[fe80::1]:2379", "[::1]", "localhost:8080", "pd.localhost", "pd-0.example:80", "Pd-0.Example.", "status.example"} {
		require.Equal(t, http.StatusOK, ask(false, host, "Mozilla/5.0").Code, host)
	}
	for _, host := range []string{"other.example:2379", "pd-0.example.other.example", "x.pd-0.example", "pd-0", "10.0.0.1.other.example", "localhost.other.example", "notlocalhost", ".", ""} {
		rejection := ask(false, host, "Mozilla/5.0")
		require.Equal(t, http.StatusForbidden, rejection.Code, host)
		require.Contains(t, rejection.Body.String(), "use its IP address or the name that the process advertises")
		require.Equal(t, http.StatusOK, ask(false, host, "curl/8").Code, host)
		require.Equal(t, http.StatusOK, ask(false, host, "Mozilla/5.0 WindowsPowerShell/5.1").Code, host)
		require.Equal(t, http.StatusOK, ask(true, host, "Mozilla/5.0").Code, host)
	}
}
