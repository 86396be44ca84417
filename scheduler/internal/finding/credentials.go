package finding

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// User is one whose credentials were used recently, whether they were accepted or not.
type User struct {
	Name        string
	Application bool         // it has a permission on some keys
	Credentials []Credential // that were accepted recently, sorted by serial number
	LastServed  time.Time    // by a gateway; zero if that is not known
	Rejections  []Rejection  // at most one for each reason
}

// Credential is a certificate or a token.
type Credential struct {
	usage.Credential
	First, Last time.Time // when it was accepted

	Created  time.Time // of a token
	Expires  time.Time // zero if it does not expire, or that is not known
	Replaced bool      // a rotation has set Expires
	Revoked  bool
}

const (
	// namingDelay is longer than the pause after which gateways name their callers again.
	namingDelay = 15 * time.Second

	// A token that was used beside its successor counts as in use for overlapLinger.
	overlapLinger = 10 * time.Minute

	// A token raises a finding in the last quarter of its life, but at most longestWarning before
	// its end. The same holds for certificates.
	longestWarning = 30 * 24 * time.Hour

	// shortestMemory is the least time for which a token counts as in use.
	shortestMemory = 5 * time.Minute
)

func theUser(name string) admin.Subject { return admin.Subject{Kind: admin.SubjectUser, ID: name} }

// credential returns the credential with a serial number, or the zero value.
func (u *User) credential(serial string) Credential {
	if i := slices.IndexFunc(u.Credentials, func(c Credential) bool { return c.Serial == serial }); i >= 0 {
		return u.Credentials[i]
	}
	return Credential{}
}

func (o *observer) hasExpired(c Credential) bool {
	return !c.Expires.IsZero() && !o.clusterTime().Before(c.Expires)
}

func (o *observer) isValid(c Credential) bool {
	return !c.Revoked && !o.hasExpired(c) && !(c.Token && o.TokensOff)
}

// hasMovedOn reports whether a user has shown a valid credential since another one was last accepted.
func (o *observer) hasMovedOn(u *User, serial string) bool {
	// A gateway names its callers together, so the order of nearly equal times means nothing.
	since := u.credential(serial).Last.Add(-time.Second)
	return slices.ContainsFunc(u.Credentials, func(c Credential) bool {
		return c.Serial != serial && o.isValid(c) && c.Last.After(since)
	})
}

// lastServedWithInvalid reports whether the last served request may have had a credential that is no
// longer valid.
func (o *observer) lastServedWithInvalid(u *User) bool {
	return slices.ContainsFunc(u.Credentials, func(c Credential) bool {
		return !o.isValid(c) && u.LastServed.Sub(c.Last) < namingDelay
	})
}

// expiringTokens observes the token of a user that is in use and expires first, if that is soon.
func (o *observer) expiringTokens(u *User) {
	var first *Credential
	for i := range u.Credentials {
		if c := &u.Credentials[i]; o.needsSuccessor(u, *c) && (first == nil || c.Expires.Before(first.Expires)) {
			first = c
		}
	}

	switch {
	case first == nil:
	case first.Replaced:
		o.add(tokenExpiring, theUser(u.Name), "flotilla access token list",
			"user %q was last seen with token %s, which was replaced and %s; give its programs the new token",
			u.Name, first.Serial, o.expiry(first.Expires))
	default:
		o.add(tokenExpiring, theUser(u.Name), "flotilla access token rotate "+first.Serial,
			"user %q was last seen with token %s, which %s; rotate the token, and give its programs the new one",
			u.Name, first.Serial, o.expiry(first.Expires))
	}
}

// needsSuccessor reports whether a token expires soon, and a program still depends on it.
func (o *observer) needsSuccessor(u *User, c Credential) bool {
	if !c.Token || c.Revoked || c.Expires.IsZero() || o.TokensOff {
		return false
	}

	warning := min(c.Expires.Sub(c.Created)/4, longestWarning)
	isSoon := c.Replaced || c.Expires.Sub(o.clusterTime()) < warning
	idle := o.View.Now.Sub(c.Last)
	if !isSoon || idle > max(warning, shortestMemory) {
		return false
	}

	// A program may run on several machines, of which one lacks the new token.
	return !slices.ContainsFunc(u.Credentials, func(next Credential) bool {
		outlasts := o.isValid(next) && (next.Expires.IsZero() || next.Expires.After(c.Expires))
		bothInUse := c.Last.Sub(next.First) > namingDelay && (idle < overlapLinger || next.Last.Before(c.Last))
		return outlasts && !bothInUse
	})
}
