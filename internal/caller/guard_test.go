package caller_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security/authority"
)

func TestAPrecautionSparesAnAdministratorAtAGateway(t *testing.T) {
	dir := authority.Dir(t.TempDir())
	require.NoError(t, dir.InitForHosts(time.Hour))
	certificate, err := dir.Certificate("admin")
	require.NoError(t, err)

	for _, precaution := range []bool{false, true} {
		catalog := &keyspace.Catalog{Roles: &keyspace.Roles{Admins: []string{"admin"}}}
		catalog.Access.RevokeUser(keyspace.RevokedUser{User: "admin", Until: time.Now().UnixNano(), Precaution: precaution})
		require.Equal(t, !precaution, caller.Identify(certificate).IsRevokedIn(catalog))
	}
}

func TestACallerThatIsRevokedWhileItWaitsIsToldSo(t *testing.T) {
	dir := authority.Dir(t.TempDir())
	require.NoError(t, dir.InitForHosts(time.Hour))
	certificate, err := dir.Certificate("admin")
	require.NoError(t, err)

	for name, respond := range map[string]func(http.ResponseWriter){
		"with a status":    func(w http.ResponseWriter) { w.WriteHeader(http.StatusOK) },
		"without a status": func(http.ResponseWriter) {},
	} {
		config, catalog := dir.Config("admin"), new(keyspace.Catalog)
		guard := caller.Guard{TLS: &config, Index: func() *keyspace.Index { return keyspace.NewIndex(catalog) }}
		handler := guard.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			catalog.Access.Revoked = []string{certificate.SerialNumber.Text(16)}
			respond(w)
			_, err := w.Write([]byte("events"))
			require.Error(t, err, name)
		}))

		r, response := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		chain := []*x509.Certificate{certificate}
		r.TLS = &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
		handler.ServeHTTP(response, r)
		require.Equal(t, http.StatusForbidden, response.Code, name)
		require.Regexp(t, `^\{"error":".* is revoked"\}\n$`, response.Body.String(), name)
	}
}
