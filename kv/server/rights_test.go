package server_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// Every route that is not GET changes something, and asks who may: a new one that does not fails
// here.
func TestOnlyAdministratorsChangeSomething(t *testing.T) {
	h := server.NewStatus(server.StatusOptions{
		Configure: func(map[string]json.RawMessage) error { t.Error("it was let in"); return nil },
		Discard:   func(context.Context, uint64) error { t.Error("it was let in"); return nil },
		MayChange: func(*http.Request) bool { return false },
	})
	changing := 0
	for _, route := range securitytest.Routes(t, ".") {
		method, path, _ := strings.Cut(route, " ")
		if method == http.MethodGet {
			continue
		}
		changing++
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, strings.ReplaceAll(path, "{id}", "1"), strings.NewReader("{}")))
		require.Equal(t, http.StatusForbidden, w.Code, route)
	}
	require.GreaterOrEqual(t, changing, 2)
}
