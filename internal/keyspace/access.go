package keyspace

import (
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/phrase"
)

// Right is what a user may do with keys.
type Right string

// The rights. Write includes Read.
const (
	Read  Right = "read"
	Write Right = "write"
)

// Grants holds the right of each user.
type Grants map[string]Right

// Access holds the rights that do not belong to one keyspace.
type Access struct {
	Enabled bool     `json:"enabled,omitempty"` // otherwise every caller has every right
	Outside Grants   `json:"outside,omitempty"` // on the keys outside all keyspaces
	Hold    []string `json:"hold,omitempty"`    // the users who may hold back garbage collection, sorted
	Backup  []string `json:"backup,omitempty"`  // the users who may back up the cluster, sorted
	Revoked []string `json:"revoked,omitempty"` // serial numbers, sorted; in force even if rights are off

	// RevokedUsers is sorted by user, and likewise always in force. See MarshalJSON.
	RevokedUsers []RevokedUser `json:"revoked_users,omitempty"`

	TokensEnabled bool    `json:"tokens_enabled,omitempty"` // see AcceptsTokens
	Tokens        []Token `json:"tokens,omitempty"`         // sorted by serial number

	Pair Pair `json:"pair,omitzero"`
}

func (a Access) clone() Access {
	a.Outside, a.Pair.Issued = maps.Clone(a.Outside), maps.Clone(a.Pair.Issued)
	a.Hold, a.Backup, a.Revoked = slices.Clone(a.Hold), slices.Clone(a.Backup), slices.Clone(a.Revoked)
	a.RevokedUsers, a.Tokens = slices.Clone(a.RevokedUsers), slices.Clone(a.Tokens)
	return a
}

// Roles has the common names that the scheduler's configuration lists. A gateway needs them to check
// the callers of etcd's API as a store would.
type Roles struct {
	Admins   []string `json:"admins,omitempty"`
	Servers  []string `json:"servers,omitempty"` // stores and schedulers
	Gateways []string `json:"gateways,omitempty"`
}

// Caller is the sender of a request. The zero value has no certificate.
type Caller struct {
	User       string
	Serial     string // of its certificate, in lower-case hexadecimal without leading zeros
	Privileged bool   // an administrator, a store or a scheduler, who has every right
	Via        string // the serial number of the gateway that has forwarded the request, if any
	Token      bool   // it has shown a gateway a token, and Serial is that token's

	Certificate certinfo.Info
}

// Revokes reports whether the caller's certificate or token is revoked, or its gateway's certificate.
func (c *Catalog) Revokes(who Caller) bool {
	return c.revoked(who.Serial) || c.revoked(who.Via) || c.Access.revokesHolder(who) || c.Access.cannotCheck(who) || c.revokesToken(who)
}

// CheckCertificates returns a *Refusal that names the revoked certificate, or nil if Revokes is false.
func (c *Catalog) CheckCertificates(who Caller) error {
	switch {
	case c.revokesToken(who):
		return c.tokenRefusal(who)
	case c.revoked(who.Serial):
		return Denied.Errorf("%s: ask an administrator for a new one", phrase.Revoked(who.Serial))
	case c.revoked(who.Via):
		return Denied.Errorf("the gateway's %s: ask an administrator to renew it and restart the gateway", phrase.Revoked(who.Via))
	case c.Access.revokesHolder(who):
		return Denied.Errorf("%s, with the others of user %q: a renewal does not help, only a new folder",
			phrase.Revoked(who.Serial), who.Certificate.Holder)
	case c.Access.cannotCheck(who):
		return ErrCannotCheckUsers
	}
	return nil
}

func (c *Catalog) revoked(serial string) bool {
	_, found := slices.BinarySearch(c.Access.Revoked, serial)
	return found
}

// Allows reports whether a caller has a right on k, or on the keys outside all keyspaces if k is nil.
func (c *Catalog) Allows(who Caller, k *Keyspace, wanted Right) bool {
	if c.Revokes(who) {
		return false
	}
	if !c.Access.Enabled || who.Privileged {
		return true
	}
	grants := c.Access.Outside
	if k != nil {
		grants = k.Grants
	}
	has := grants[who.User]
	return has == Write || has == wanted
}
