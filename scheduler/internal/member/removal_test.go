package member

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

func TestARejectionDoesNotConfirmARemoval(t *testing.T) {
	confirms := func(status int, body string) bool {
		peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}))
		defer peer.Close()

		m := &Member{ctx: t.Context(), peerClient: peer.Client()}
		return m.peerConfirmsRemoval(1, []Info{{ID: 1}, {ID: 2, PeerURLs: []string{peer.URL}}})
	}

	require.True(t, confirms(http.StatusGone, ""))
	require.False(t, confirms(http.StatusNotFound, ""))
	require.False(t, confirms(http.StatusForbidden, `{"error":"certificate 1f is revoked"}`))
}

func TestARevokedMemberLearnsWhetherItIsRemoved(t *testing.T) {
	members := func() []*membership.Member { return []*membership.Member{{ID: 2}, {ID: 3}} }
	revoked := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	peer := httptest.NewServer(withGoneRoute(members, revoked))
	defer peer.Close()

	m, known := &Member{ctx: t.Context(), peerClient: peer.Client()}, []Info{{ID: 2, PeerURLs: []string{peer.URL}}}
	require.True(t, m.peerConfirmsRemoval(1, known))
	require.False(t, m.peerConfirmsRemoval(3, known))
}
