package role

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// The sites of a pair accept the same credentials, so a paired standby merges the source's with its own.
// It never replaces its own: it may have revocations that the source lacks, from its time as the site
// that served, or from its own administrator. They reach the other site after the next switch.

// mirrorCredentials copies what the source has revoked, and in a pair also its tokens.
func mirrorCredentials(c, source *keyspace.Catalog, w World) {
	own, from := &c.Access, &c.Standby.Source
	if from.Users == nil {
		from.Users = make(map[string]keyspace.CopiedRevocation)
	}
	from.Paired, from.SharesTokens = own.Pair.On, own.Pair.On && source.Access.Pair.On

	if own.Pair.On {
		isCaller := func(serial string) bool { return serial == w.Caller.Serial }
		own.RevokeCertificates(slices.DeleteFunc(slices.Clone(source.Access.Revoked), isCaller))
		mergeRevokedUsers(c, &source.Access, w)
	} else {
		mirrorRevocations(c, source, w)
	}

	endTokens(own, &source.Access)
	if from.SharesTokens {
		copyTokens(own, &source.Access)
	}
}

// mergeRevokedUsers keeps the later entry of each user unchanged, so that the same folders work at both sites.
func mergeRevokedUsers(c *keyspace.Catalog, source *keyspace.Access, w World) {
	own := &c.Access
	for _, r := range source.RevokedUsers {
		copied := keyspace.CopiedRevocation{Until: r.Until}
		switch present, _ := own.RevokedUser(r.User); {
		case w.IsServer(r.User):
		case needs(w, r.User):
			copied.Spared = !r.Precaution
		case r.Until > present.Until:
			// The source has deleted the user's tokens, so those that it has are later.
			own.DeleteTokens(func(t keyspace.Token) bool { return covers(r, t) && source.Token(t.Serial) == nil })
			own.RevokeUser(r)
		default:
			present = admitSourceFolder(own, present, r)
			if !r.Precaution && sameKey(present, r) {
				copied.Applied = present.Until
			}
		}
		c.Standby.Source.Users[r.User] = copied
	}
	own.Pair.Since = 0

	for _, r := range own.RevokedUsers { // the source has other holders of these names, and must not revoke them
		if copied := c.Standby.Source.Users[r.User]; needs(w, r.User) {
			copied.Applied = r.Until
			c.Standby.Source.Users[r.User] = copied
		}
	}
}

// admitSourceFolder handles a key that the standby has replaced before the pair existed. That concerned
// only the standby's own certificates, and must not lock out the folder with which the application
// works at the source. The standby's folder stays valid too, because it is later than the new entry.
func admitSourceFolder(own *keyspace.Access, present, source keyspace.RevokedUser) keyspace.RevokedUser {
	if present.Until >= own.Pair.Since || present.ExceptCreated == 0 || source.ExceptSerial == "" || sameKey(present, source) {
		return present
	}

	merged := source
	merged.Until, merged.Precaution = max(source.Until, present.ExceptCreated-1), present.Precaution && source.Precaution
	own.RevokedUsers[slices.Index(own.RevokedUsers, present)] = merged
	return merged
}

// sameKey reports whether two entries have given a user's name to the same certificate.
func sameKey(a, b keyspace.RevokedUser) bool {
	return a.ExceptSerial != "" && a.ExceptSerial == b.ExceptSerial
}

// covers reports whether a token may be older than the revocation of its user.
func covers(r keyspace.RevokedUser, t keyspace.Token) bool {
	return t.User == r.User && t.Created <= time.Unix(0, r.Until).Unix()
}

// endTokens deletes and shortens the tokens that the source has revoked and rotated. It does so also
// after the end of a pair, because the copies remain.
func endTokens(own, source *keyspace.Access) {
	own.DeleteTokens(func(t keyspace.Token) bool {
		// Nobody could revoke the token of a former source at the present one.
		ofThirdSite := t.Site != own.Pair.Site && t.Site != source.Pair.Site
		return source.Token(t.Serial) == nil && (source.Pair.Knows(t) || ofThirdSite)
	})

	for i := range own.Tokens {
		t := &own.Tokens[i]
		if theirs := source.Token(t.Serial); theirs != nil && theirs.Replaced {
			t.Replaced, t.Expires = true, min(cmp.Or(t.Expires, theirs.Expires), theirs.Expires)
		}
	}
}

// copyTokens adds the tokens that the standby has never had.
func copyTokens(own, source *keyspace.Access) {
	for _, t := range source.Tokens {
		ours, _ := own.RevokedUser(t.User)
		theirs, _ := source.RevokedUser(t.User)
		revokedOnlyHere := ours.Until > theirs.Until && !sameKey(ours, theirs) && covers(ours, t)
		if !own.Pair.Knows(t) && own.Token(t.Serial) == nil && !revokedOnlyHere {
			own.AddToken(t)
		}
	}

	for _, site := range slices.Sorted(maps.Keys(source.Pair.Issued)) {
		own.Pair.Learn(site, source.Pair.Issued[site])
	}
	own.TokensEnabled = source.TokensEnabled
}
