package finding

import (
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/usage"
)

// Rejection is a series of requests that were rejected for one reason. Their callers have proved that
// they hold a credential of the user.
type Rejection struct {
	Reason      usage.Reason
	Count       uint64
	First, Last time.Time

	usage.Credential // of the last request
}

const (
	// A series is a finding once it has this many requests, and has lasted this long. A person's
	// mistake does not get that far.
	leastRejections = 3
	leastSeries     = 10 * time.Second

	// rejectionLinger spans the pauses between the retries of common clients.
	rejectionLinger = 5 * time.Minute

	// lately is how recent rejections must be to lock an application out, and a served request to
	// show that it is not.
	lately = time.Minute

	// revocationDelay is how long after one gateway another may still accept a revoked credential.
	revocationDelay = 2 * time.Second

	// A credential that was accepted for steadyUse belongs to a program. If handshakes reject it,
	// that program counts as locked out for assumedLockout.
	steadyUse      = 30 * time.Second
	assumedLockout = time.Hour
)

// users observes the users that are rejected, or will be.
func (o *observer) users() {
	for i := range o.Users {
		u, before := &o.Users[i], len(o.seen)
		if !o.serves() { // every application is rejected, whatever its credential
			o.expiringTokens(u)
			continue
		}

		for _, r := range u.Rejections {
			o.rejection(u, r)
		}

		// A thief's requests must not hide the other findings of the user.
		if !slices.ContainsFunc(o.seen[before:], func(x observation) bool { return x.kind != revokedUsed }) {
			o.failingHandshakes(u)
			o.expiringTokens(u)
		}
	}
}

func (o *observer) rejection(u *User, r Rejection) {
	quiet := o.View.Now.Sub(r.Last)
	isSeries := r.Count >= leastRejections && r.Last.Sub(r.First) >= leastSeries
	hasEnded := quiet > rejectionLinger || quiet > calm && u.LastServed.After(r.Last)
	wasRemoved := r.Reason == usage.NoPermission && u.credential(r.Serial).Revoked
	if !isSeries || hasEnded || wasRemoved {
		return
	}

	servedSince := u.LastServed.Sub(r.First) > revocationDelay
	servedLately := servedSince && r.Last.Sub(u.LastServed) < lately
	hasOther := o.hasMovedOn(u, r.Serial) || servedSince && !o.lastServedWithInvalid(u)
	needsCredential := u.Application && !hasOther

	// Revoking is deliberate. It is a fault only if it has left an application without a credential.
	if r.Reason == usage.Revoked && (servedLately || !needsCredential) {
		o.add(revokedUsed, theUser(u.Name), "flotilla access show",
			"somebody keeps using the revoked %s of user %q, and is rejected", nameOf(r.Credential), u.Name)
		return
	}

	kind, what := applicationRejected, "requests of user %q are rejected, because %s"
	if quiet <= lately && !servedLately && (r.Reason == usage.NoPermission || needsCredential) {
		kind, what = applicationLockedOut, "all requests of application %q are rejected, because %s"
	}
	cause, command := explain(r)
	o.add(kind, theUser(u.Name), command, what, u.Name, cause).detail = string(r.Reason)
}

// explain returns the cause of a rejection with its remedy, and the command to run next.
func explain(r Rejection) (cause, command string) {
	switch r.Reason {
	case usage.Revoked:
		command = "flotilla access show"
		if r.Token {
			command = "flotilla access token list"
		}
		return fmt.Sprintf("its %s is revoked; give it a new one, or remove the application", nameOf(r.Credential)), command
	case usage.TokenExpired:
		return fmt.Sprintf("its %s has expired; give it a new one", nameOf(r.Credential)), "flotilla access token list"
	case usage.TokensDisabled:
		return "it uses a token, and tokens are disabled; enable them, or give it a certificate", "flotilla access token list"
	}
	return "it lacks a permission; grant that permission, or correct the program", "flotilla access show"
}

func nameOf(c usage.Credential) string {
	if c.Token {
		return "token " + c.Serial
	}
	return "certificate " + c.Serial
}

// failingHandshakes observes an application whose credential has ended while it was in steady use.
// An expired certificate fails in the TLS handshake, and so does every client without a certificate
// while tokens are disabled. No server learns who has called then, so the rejections are assumed.
func (o *observer) failingHandshakes(u *User) {
	for _, c := range u.Credentials {
		idle := o.View.Now.Sub(c.Last)
		hasVanished := c.Last.Sub(c.First) >= steadyUse && idle > namingDelay && idle < assumedLockout
		if !u.Application || c.Revoked || !hasVanished || o.hasMovedOn(u, c.Serial) {
			continue
		}

		switch {
		case c.Token && o.TokensOff && o.tokensLastOn.Sub(c.Last) < lately:
			o.add(applicationLockedOut, theUser(u.Name), "flotilla access token list",
				"application %q cannot connect, because it uses a token, and tokens are disabled; enable them, or give it a certificate",
				u.Name).detail = string(usage.TokensDisabled)
			return
		case !c.Token && o.hasExpired(c) && c.Expires.Sub(c.Last) < lately:
			o.add(applicationLockedOut, theUser(u.Name), "flotilla cert renew",
				"application %q cannot connect, because its certificate has expired; renew it, and replace the files", u.Name)
			return
		}
	}
}
