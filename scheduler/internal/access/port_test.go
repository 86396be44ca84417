package access

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security"
)

func TestAMemberWithoutTheCatalogShowsNoKeys(t *testing.T) {
	p := &Port{Guard: caller.Guard{TLS: &security.TLS{CertPath: "cert.pem"}, Index: func() *keyspace.Index { return nil }}}
	for route, want := range map[string]error{"keys": errUnknown, "keys/detail": errUnknown, "keys/etcd": errUnknown, "transactions/7/end": errUnknown, "keyspaces": nil, "health": nil} {
		r := httptest.NewRequest(http.MethodGet, "/pd/api/v1/flotilla/"+route, nil)
		require.Equal(t, want, p.checkRequest(keyspace.Caller{Privileged: true}, r), route)
	}
}
