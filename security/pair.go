package security

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/internal/certinfo"
)

// The two sites of a pair share only their applications. A role follows from a certificate's common
// name, which the other site's CA can choose freely. So the handshake admits only one common name of
// that CA, and that name has no role. A gateway can check this without knowing the stores' lists.

// loadPair adds the other site's authorities to those of the ports that applications use.
func (t *TLS) loadPair(m *material) error {
	m.bothSites = m.authorities
	if t.PairCAPath == "" {
		return nil
	}

	others, err := readCertificates("pair-ca-path", t.PairCAPath)
	m.bothSites = m.authorities.Clone()
	for _, c := range others {
		m.bothSites.AddCert(c)
	}
	return err
}

// checkPairRoles rejects lists that would give a role to the other site's applications.
func (t *TLS) checkPairRoles() (err error) {
	for _, list := range append(t.privilegedLists(), nameList{"cert-gateway-cn", t.GatewayCN}) {
		if t.PairCAPath != "" && slices.Contains(list.names, certinfo.ClientName) {
			why := fmt.Sprintf("names %q, as which pair-ca-path admits the other site's applications: use another common name", certinfo.ClientName)
			err = errors.Join(err, &BadFile{Key: list.key, Why: why})
		}
	}
	return err
}

// checkSite rejects a verified certificate that only the other site's CA vouches for, unless it is an
// application's.
func (m *material) checkSite(chains [][]*x509.Certificate) error {
	endsHere := func(chain []*x509.Certificate) bool { return slices.ContainsFunc(m.trusted, chain[len(chain)-1].Equal) }
	if slices.ContainsFunc(chains, endsHere) || certinfo.IsApplication(chains[0][0]) {
		return nil
	}
	return &notAllowed{chains[0][0], "it is of the other site, and security.pair-ca-path admits only applications"}
}
