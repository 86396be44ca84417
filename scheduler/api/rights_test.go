package api_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/api"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// Every route that is not GET changes something, and is for administrators: a new one that lets
// others in fails here.
func TestOnlyAdministratorsChangeSomething(t *testing.T) {
	h := api.New(api.Options{TLS: &security.TLS{CAPath: "ca.pem", AdminCN: []string{"admin"}}})
	changing := 0
	for _, route := range securitytest.Routes(t, ".") {
		method, path, _ := strings.Cut(route, " ")
		if method == http.MethodGet {
			continue
		}
		changing++
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, strings.NewReplacer("{id}", "1", "{key}", "61").Replace(path), strings.NewReader("{}")))
		require.Equal(t, http.StatusForbidden, w.Code, route)
	}
	require.GreaterOrEqual(t, changing, 5)
}
