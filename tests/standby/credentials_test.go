//go:build linux

package standby

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/tests/process"
)

// credentials are the certificate and the token of an application that uses the bank's keyspace.
type credentials struct {
	user        string
	certificate *security.TLS
	token       string
}

func (s *site) addCredentials(user string) credentials {
	s.run("app", "add", user, "--keyspace", bankApp, "--yes")
	return credentials{user, s.Certificate(user), s.addToken(user)}
}

func (s *site) addToken(user string) string {
	return strings.TrimSpace(s.run("access", "token", "add", user, "--keyspace", bankApp))
}

// revokeAt revokes the certificate and the token singly. Their user keeps its permissions.
func (c credentials) revokeAt(s *site) {
	s.run("access", "revoke", "--certificate", c.certificate.CertPath, "--yes")
	s.run("access", "token", "revoke", c.user)
}

// requireStatus reads a key with the certificate and with the token, at each gateway of a site.
func (c credentials) requireStatus(s *site, allowed ...int) {
	s.t.Helper()
	path := fmt.Sprintf("/v1/kv/%s?keyspace=%s", accountKey(0), bankApp)
	for _, g := range s.Gateways {
		require.Contains(s.t, allowed, get(s.t, c.certificate, g, path, ""), "the certificate of %s at %s", c.user, s.name)
		require.Contains(s.t, allowed, get(s.t, c.certificate, g, path, c.token), "the token of %s at %s", c.user, s.name)
	}
}

// get returns the status of a gateway's response. A token, if there is one, replaces the certificate.
func get(t *testing.T, files *security.TLS, g *process.Gateway, path, token string) int {
	t.Helper()
	config, err := files.HTTPClientConfig()
	require.NoError(t, err)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: wait.Deadline}
	defer web.CloseIdleConnections()

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+g.Address+path, nil)
	require.NoError(t, err)
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
		config.Certificates = nil
	}

	response, err := web.Do(request)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	return response.StatusCode
}
