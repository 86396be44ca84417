package gateway

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

func TestHAProxyMovesClientsFromAGatewayThatIsNotReady(t *testing.T) {
	if *haproxyProgram == "" {
		t.Skip("make campaign NAME=haproxy runs it")
	}
	t.Parallel()

	var unready atomic.Value // the name of a gateway
	named := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Gateway", name)
			if unready.Load() == name {
				serveProbe(w, r, "")
			} else {
				serveProbe(w, r, "0")
			}
		})
	}
	mocks := newMockSite(t, haproxyHTTPS)
	url := mocks.startProxy(t, named("first"), named("second"))

	web := bearer{t, mocks.clientTLS, ""}.HTTP() // it keeps its connection
	serving := func() string {
		resp, err := web.Get(url + "/v1/kv/a")
		if err != nil {
			return ""
		}
		require.NoError(t, resp.Body.Close())
		return resp.Header.Get("Gateway")
	}
	before := serving()
	require.NotEmpty(t, before)

	unready.Store(before)
	wait.Until(t, "the client uses the other gateway", func() bool {
		now := serving()
		return now != "" && now != before
	})
}
