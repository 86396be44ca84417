package probe_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestProbeListsFailedChecks(t *testing.T) {
	for _, c := range []struct {
		path string
		ok   bool
		code int
		body string
	}{
		{"/livez?verbose", false, 200, "ok\n"},
		{"/readyz", true, 200, "ok\n"},
		{"/readyz?verbose", true, 200, "[+]a\n[+]b\ninfo\nok\n"},
		{"/readyz", false, 503, "[-]a\n"},
		{"/readyz?verbose", false, 503, "[-]a\n[+]b\ninfo\n"},
	} {
		w := httptest.NewRecorder()
		probe.NewMux(probe.Options{Ready: probe.Probe{
			Checks: func() []probe.Check { return []probe.Check{{Name: "a", OK: c.ok}, {Name: "b", OK: true}} },
			Format: func(c probe.Check) string { return c.Name },
			Info:   func() string { return "info\n" },
		}}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, c.path, nil))
		require.Equal(t, c.code, w.Code, c.path)
		require.Equal(t, c.body, w.Body.String(), c.path)
	}
}

// The shared routes do not check for an administrator.
func TestSharedRoutesOnlyRead(t *testing.T) {
	for _, route := range securitytest.Routes(t, ".") {
		require.Regexp(t, "^GET ", route)
	}
}
