package node

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security/guard"
)

func TestABrowserCallsTheStatusPortByAKnownName(t *testing.T) {
	n := &Node{registry: prometheus.NewRegistry()}
	n.config.Server.AdvertiseAddr = "store.example:20160"
	for host, want := range map[string]int{"store.example": http.StatusOK, "192.0.2.1": http.StatusOK, "other.example": http.StatusForbidden} {
		r, w := httptest.NewRequest("GET", "http://"+host+":20180/livez", nil), httptest.NewRecorder()
		r.Header.Set("Accept-Language", "en")
		guard.Origin(n.statusHandler()).ServeHTTP(w, r)
		require.Equal(t, want, w.Code, host)
	}
}
