package caller

import (
	"crypto/x509"
	"slices"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// Identity is what a certificate or a token says about its holder. It carries no rights: each server
// derives them from its own configuration. The zero value has neither.
type Identity struct {
	commonName, user, serial string
	certificate              certinfo.Info

	token    bool   // serial is a token's, and certificate is empty
	keyspace string // the token's default, which only the gateway needs
}

// Identify returns the identity in a verified certificate, which may be nil.
func Identify(c *x509.Certificate) Identity {
	if c == nil {
		return Identity{}
	}
	id := Identity{commonName: c.Subject.CommonName, user: c.Subject.CommonName, serial: c.SerialNumber.Text(16)}
	id.certificate = certinfo.Of(c)
	if units := c.Subject.OrganizationalUnit; id.commonName == string(authority.Client) && len(units) > 0 {
		id.user = units[0]
	}
	return id
}

// Named returns an identity without a certificate of its own, for the requests that a gateway makes
// for many callers at once. No certificate has its serial number, and no revoked user covers it.
func Named(commonName string) Identity {
	return Identity{commonName: commonName, user: commonName, serial: "0"}
}

// Among returns the holder as a gateway sees it, or a *keyspace.Refusal if it is a gateway too.
func (id Identity) Among(roles *keyspace.Roles) (keyspace.Caller, error) {
	if id.in(roles.Gateways) {
		return keyspace.Caller{}, errGatewayItself
	}
	return id.caller(&security.TLS{AdminCN: roles.Admins, PeerCN: roles.Servers}), nil
}

// Serial returns the certificate's serial number, in the form of keyspace.Caller.
func (id Identity) Serial() string { return id.serial }

// CheckIn returns a *keyspace.Refusal if a gateway's copy of the catalog revokes the certificate, or
// no longer accepts the token.
func (id Identity) CheckIn(c *keyspace.Catalog) error {
	if err := id.CheckExpiry(c); err != nil {
		return err
	}
	return c.CheckCertificates(id.callerIn(c))
}

// IsRevokedIn is like CheckIn, but ignores that a token has expired.
func (id Identity) IsRevokedIn(c *keyspace.Catalog) bool { return c.Revokes(id.callerIn(c)) }

func (id Identity) callerIn(c *keyspace.Catalog) keyspace.Caller {
	var lists security.TLS
	if c.Roles != nil {
		lists.AdminCN, lists.PeerCN, lists.GatewayCN = c.Roles.Admins, c.Roles.Servers, c.Roles.Gateways
	}
	return id.caller(&lists)
}

// IsServer reports whether t lists a common name as that of a store, a scheduler or a gateway.
func IsServer(t *security.TLS, commonName string) bool {
	id := Identity{commonName: commonName}
	return id.in(t.PeerCN) || id.in(t.SchedulerCN) || id.in(t.GatewayCN)
}

// IsGateway reports whether t lists the holder as a gateway.
func (id Identity) IsGateway(t *security.TLS) bool { return id != (Identity{}) && id.in(t.GatewayCN) }

// caller returns the holder as a server with the configuration t sees it. Only a name that t lists
// is privileged: an empty list gives no rights on keyspaces.
func (id Identity) caller(t *security.TLS) keyspace.Caller {
	if id == (Identity{}) {
		return keyspace.Caller{}
	}

	who := keyspace.Caller{User: id.user, Serial: id.serial, Privileged: id.in(t.AdminCN) || id.in(t.PeerCN) || id.in(t.SchedulerCN)}
	who.Token = id.token
	if !IsServer(t, id.commonName) { // servers share their names, so only a serial number revokes one
		who.Certificate = id.certificate
	}
	return who
}

// in is false for a token, which must have no role even if a list names the common name of clients.
func (id Identity) in(commonNames []string) bool {
	return !id.token && slices.Contains(commonNames, id.commonName)
}
