package rig

import (
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// CertificateLife is longer than any test.
const CertificateLife = 24 * time.Hour

// serverTLS issues a server's certificate if the cluster has TLS, and returns its configuration.
func (c *Cluster) serverTLS(name string, role authority.Role) security.TLS {
	if c.Certs == "" {
		return security.TLS{}
	}
	c.AddCertificate(name, role)
	return c.Certs.Config(name)
}

// AddCertificate issues a certificate as `flotilla cert add` does.
func (c *Cluster) AddCertificate(name string, role authority.Role) {
	c.t.Helper()
	require.NoError(c.t, c.Certs.Add(name, role, nil, CertificateLife))
}

// Issue adds a certificate with any subject. With a negative life, it has already expired.
func (c *Cluster) Issue(name string, subject pkix.Name, life time.Duration) {
	c.t.Helper()
	signer, err := c.Certs.Load()
	require.NoError(c.t, err)
	dir := filepath.Join(string(c.Certs), name)
	require.NoError(c.t, os.Mkdir(dir, 0o700))

	now := time.Now()
	require.NoError(c.t, signer.Issue(dir, authority.Request{
		Subject: subject, Hosts: []string{"127.0.0.1"}, From: now.Add(-CertificateLife), To: now.Add(life),
	}))
}

// BySerial returns the request that revokes the named certificate, or admits it again.
func (c *Cluster) BySerial(name string) accessadmin.Request {
	c.t.Helper()
	certificate, err := c.Certs.Certificate(name)
	require.NoError(c.t, err)
	return accessadmin.Request{Serials: []string{certificate.SerialNumber.Text(16)}}
}

// WaitEnforced waits until every server has confirmed the current rights and revocations.
func WaitEnforced(t testing.TB, access *accessadmin.Client) {
	t.Helper()
	wait.Passes(t, func(attempt *assert.CollectT) {
		state, _, err := access.Show(t.Context())
		require.NoError(attempt, err)
		require.Empty(attempt, state.Unconfirmed)
	})
}
