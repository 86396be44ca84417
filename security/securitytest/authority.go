package securitytest

import (
	"crypto/x509/pkix"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// Authority signs certificates.
type Authority struct{ signer *authority.Authority }

// New makes an authority that is good for an hour.
func New(t *testing.T) *Authority {
	t.Helper()
	return Named(t, "authority")
}

// Named is New with a common name. Clients keep a certificate back when the server knows no
// authority of that name.
func Named(t *testing.T, name string) *Authority {
	t.Helper()
	signer, err := authority.New(name, time.Now().Add(-time.Hour), time.Now().Add(time.Hour))
	require.NoError(t, err)
	return &Authority{signer}
}

// Write puts a new certificate for name, good from and to these times from now, and the
// authority into dir. The certificate is for this machine, or for the hosts that are given.
func (a *Authority) Write(t *testing.T, dir, name string, from, to time.Duration, hosts ...string) security.TLS {
	t.Helper()
	if len(hosts) == 0 {
		hosts = []string{"127.0.0.1"}
	}
	require.NoError(t, a.signer.Issue(dir, authority.Request{
		Subject: pkix.Name{CommonName: name}, Hosts: hosts, From: time.Now().Add(from), To: time.Now().Add(to),
	}))
	return authority.Files(dir)
}
