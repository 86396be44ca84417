package security

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// TLS is the certificate configuration of one process, for both ends of its
// connections. The zero value is plaintext.
type TLS struct {
	// CAPath is the PEM file with the certificate of the certificate authority. TLS needs this
	// file, a certificate and its key: set all three paths or none. A relative path starts at the
	// working directory of the process.
	CAPath string `toml:"ca-path"`
	// CertPath is the PEM file with the certificate of this process, which it uses both as a server
	// and as a client.
	CertPath string `toml:"cert-path"`
	// KeyPath is the PEM file with the private key of that certificate.
	KeyPath string `toml:"key-path"`

	// PairCAPath is the PEM file with the CA certificate of the other site of a pair. The ports that
	// applications use also accept that CA's certificates, but only with the common name "client", and
	// not for the users of jobs. That name then never has a role. This process never connects to a
	// server of that CA.
	PairCAPath string `toml:"pair-ca-path"`

	// AllowedCN are the common names of the certificates that may connect. Empty means every
	// certificate that the CA has signed.
	AllowedCN []string `toml:"cert-allowed-cn"`

	// PeerCN are the common names that may act as a store. Empty means every
	// certificate that may connect.
	PeerCN []string `toml:"cert-peer-cn"`
	// AdminCN are the common names that may act as an administrator. Empty means every certificate
	// that may connect.
	AdminCN []string `toml:"cert-admin-cn"`

	// SchedulerCN are the common names of the schedulers. Only they may connect to a scheduler's
	// peer port, and they have every other right too, because they hold the cluster's metadata. If
	// the list is empty, a caller of the peer port must connect from a host that its certificate
	// names.
	//
	// [PeerPort] has the exact rule.
	SchedulerCN []string `toml:"cert-scheduler-cn"`

	// GatewayCN are the common names of the gateways. A store accepts a caller's name only from them,
	// and applies that caller's permissions. They have no permissions of their own on keys, and
	// cannot have another role. Empty means that no certificate may act as a gateway.
	GatewayCN []string `toml:"cert-gateway-cn"`
}

// Internal returns the calls that only Flotilla's own servers and commands need, such as those that
// open ports. They may change in any release.
func (t *TLS) Internal() internals { return internals{t} }

// internals has the calls of [TLS.Internal], which are beside their subjects. The type is not
// exported, so that they stay out of the package's documentation.
type internals struct{ *TLS }

// nameList is a list of common names with its configuration key.
type nameList struct {
	key   string
	names []string
}

func (t *TLS) privilegedLists() []nameList {
	return []nameList{{"cert-peer-cn", t.PeerCN}, {"cert-admin-cn", t.AdminCN}, {"cert-scheduler-cn", t.SchedulerCN}}
}

// Enabled reports whether connections are encrypted.
func (t *TLS) Enabled() bool { return t.CAPath != "" || t.CertPath != "" || t.KeyPath != "" }

// Validate checks the configuration and that its files belong together. Its error joins a
// BadFile for each fault. CheckUse finds the faults that do not prevent a start.
func (t *TLS) Validate() error {
	if !t.Enabled() {
		var bad []error
		if t.PairCAPath != "" {
			bad = append(bad, &BadFile{Key: "pair-ca-path", Why: "needs TLS: set ca-path, cert-path and key-path"})
		}
		for _, list := range slices.Concat([]nameList{{"cert-allowed-cn", t.AllowedCN}}, t.privilegedLists(), []nameList{{"cert-gateway-cn", t.GatewayCN}}) {
			if len(list.names) > 0 {
				bad = append(bad, &BadFile{Key: list.key, Why: "names certificates, and there are none: set ca-path, cert-path and key-path"})
			}
		}
		return errors.Join(bad...)
	}
	_, err := t.load()
	for _, list := range t.privilegedLists() {
		for _, name := range t.GatewayCN {
			if slices.Contains(list.names, name) {
				why := fmt.Sprintf("names %q, which is also in %s: give the gateway a certificate with a common name of its own", name, list.key)
				err = errors.Join(err, &BadFile{Key: "cert-gateway-cn", Why: why})
			}
		}
	}
	return errors.Join(err, t.checkPairRoles())
}

// server returns the configuration of an accepting end.
func (t *TLS) server(m *material) *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{m.certificate},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    m.authorities,
		VerifyConnection: func(state tls.ConnectionState) error {
			// The scheduler's members call each other here, and need not be listed twice.
			if name := state.PeerCertificates[0].Subject.CommonName; slices.Contains(t.SchedulerCN, name) {
				return nil
			}
			return checkListed(state.PeerCertificates[0], "cert-allowed-cn", t.AllowedCN)
		},
	}
}

// applicationServer is like server for a port that applications use, which also admits the other site's.
func (t *TLS) applicationServer(m *material) *tls.Config {
	c := t.server(m)
	if t.PairCAPath == "" {
		return c
	}

	checkName := c.VerifyConnection
	c.ClientCAs = m.bothSites
	c.VerifyConnection = func(state tls.ConnectionState) error {
		return cmp.Or(m.checkSite(state.VerifiedChains), checkName(state))
	}
	return c
}

// client returns the configuration of a dialling end.
func (t *TLS) client(m *material) *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{m.certificate},
		RootCAs:      m.authorities,
	}
}

// checkListed rejects a certificate that the list under a key does not name. An empty list names all.
func checkListed(c *x509.Certificate, key string, names []string) error {
	if len(names) == 0 || slices.Contains(names, c.Subject.CommonName) {
		return nil
	}
	return &notAllowed{c, "security." + key + " does not name it"}
}

// notAllowed is a good certificate that may not connect.
type notAllowed struct {
	certificate *x509.Certificate
	why         string
}

func (e *notAllowed) Error() string {
	return fmt.Sprintf("security: common name %q is not allowed: %s", e.certificate.Subject.CommonName, e.why)
}
