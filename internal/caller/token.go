package caller

import (
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security/authority"
)

// OfToken returns the identity of a caller who has shown a token's secret. It is a client whatever
// its user is called, and whichever common names a server lists.
func OfToken(t *keyspace.Token) Identity {
	return Identity{commonName: string(authority.Client), user: t.User, serial: t.Serial, token: true, keyspace: t.Keyspace}
}

// HasToken reports whether the identity comes from a token.
func (id Identity) HasToken() bool { return id.token }

// DefaultKeyspace returns the keyspace of a request that names none. Only a token can have one.
func (id Identity) DefaultKeyspace() string { return id.keyspace }

// CheckExpiry returns a *keyspace.Refusal if the identity comes from a token that has expired. It
// reads the catalog each time, because a rotation shortens the life of a token that is in use.
func (id Identity) CheckExpiry(c *keyspace.Catalog) error {
	if !id.token {
		return nil
	}
	if t := c.Access.Token(id.serial); t != nil && t.ExpiredAt(c.ClusterTime(time.Now())) {
		return keyspace.Denied.Errorf("token %s has expired: ask an administrator for a new one", id.serial)
	}
	return nil
}
