package member

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAListOfMembersConfirmsARemoval(t *testing.T) {
	confirms := func(status int, body string) bool {
		peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}))
		defer peer.Close()

		m := &Member{ctx: t.Context(), peerClient: peer.Client()}
		return m.peerConfirmsRemoval(1, []Info{{ID: 1}, {ID: 2, PeerURLs: []string{peer.URL}}})
	}

	require.True(t, confirms(http.StatusOK, `[{"id":2}]`))
	require.False(t, confirms(http.StatusOK, `[{"id":1},{"id":2}]`))
	require.False(t, confirms(http.StatusForbidden, `{"error":"certificate 1f is revoked"}`))
}
