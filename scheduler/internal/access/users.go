package access

import (
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// backupJob is the user of the backup job that flotilla init sets up.
const backupJob = "backup"

// userRevoker has what one request needs to revoke users.
type userRevoker struct {
	who             keyspace.Caller
	now             time.Time
	force, restored bool

	sightings []sighting
	isServer  func(name string) bool
}

func (u userRevoker) revoke(c *keyspace.Catalog, given accessadmin.RevokedUser) (string, error) {
	r, err := parseRevokedUser(given)
	if err != nil {
		return "", err
	}

	if u.restored {
		// A precaution of another cluster must not cut off the holder to whom this one gave the name.
		if _, known := c.Access.RevokedUser(r.User); known && r.Precaution || u.isServer(r.User) {
			return "", nil
		}
		if r.Covers(u.who) { // the administrator who restores may be the only one
			r.ExceptSerial, r.ExceptCreated = u.who.Serial, u.who.Certificate.Created
		}
	} else {
		r.Until, r.Precaution = u.until(c, r), r.Precaution && !u.hadHolder(c, r)
	}

	if err := u.check(c, r); err != nil {
		return "", err
	}

	// A restored revocation spares the tokens that this cluster has given out since.
	tokens := c.Access.DeleteTokens(func(t keyspace.Token) bool {
		return t.User == r.User && (!u.restored || t.Created <= time.Unix(0, r.Until).Unix())
	})
	what := "certificates"
	if tokens > 0 {
		what = "certificates and tokens"
	}

	switch {
	case !c.Access.RevokeUser(r) && tokens == 0:
		return "", nil
	case r.Precaution && tokens == 0:
		return fmt.Sprintf("the name %q is given to certificate %s, and to no earlier one", r.User, r.ExceptSerial), nil
	case r.ExceptSerial != "":
		return fmt.Sprintf("all %s of user %q are revoked, except %s", what, r.User, r.ExceptSerial), nil
	}
	return fmt.Sprintf("all %s of user %q are revoked", what, r.User), nil
}

func (u userRevoker) check(c *keyspace.Catalog, r keyspace.RevokedUser) error {
	switch {
	case u.isServer(r.User):
		return notMet("%q is the name of servers: revoke the certificate of one with --certificate", r.User)
	case r.Covers(u.who):
		return notMet("user %q is yourself: use another administrator's certificate, so that one remains", r.User)
	case u.force:
		return nil
	case r.User == backupJob && !u.restored && slices.Contains(c.Access.Backup, r.User):
		return notMet("revoking user %q would stop the backup job until it has a new folder: use --force if you mean that", r.User)
	}
	return nil
}

// until returns a time after the creation of all the user's folders. The clock that dated one may
// be ahead of the scheduler's, so the caller's clock and every known folder count too.
func (u userRevoker) until(c *keyspace.Catalog, r keyspace.RevokedUser) int64 {
	earlier, _ := c.Access.RevokedUser(r.User)
	until := max(u.now.UnixNano(), r.Until, r.ExceptCreated, earlier.Until+1)
	for _, s := range u.sightings {
		if s.holder() == r.User {
			until = max(until, s.Who.Certificate.Created)
		}
	}
	return until
}

// hadHolder reports whether there is a sign that someone else has had the name.
func (u userRevoker) hadHolder(c *keyspace.Catalog, r keyspace.RevokedUser) bool {
	grants, _ := grantsOf(c)
	granted := slices.ContainsFunc(grants, func(g accessadmin.Grant) bool { return g.User == r.User })
	seen := slices.ContainsFunc(u.sightings, func(s sighting) bool { return s.holder() == r.User && s.Who.Serial != r.ExceptSerial })
	dropped := slices.ContainsFunc(c.Keyspaces, func(k keyspace.Keyspace) bool { return k.Name == r.User && k.State == keyspace.Tombstone })
	return granted || seen || dropped
}

func parseRevokedUser(given accessadmin.RevokedUser) (r keyspace.RevokedUser, err error) {
	r = keyspace.RevokedUser{User: given.User, Precaution: given.Precaution}
	if r.Until, err = nanoseconds(given.Until); err != nil {
		return r, err
	}
	if r.ExceptCreated, err = nanoseconds(given.ExceptCreated); err != nil {
		return r, err
	}

	if given.ExceptSerial != "" || given.Precaution || r.ExceptCreated != 0 {
		if r.ExceptSerial, err = parseSerial(given.ExceptSerial); err != nil {
			return r, err
		}
	}
	return r, CheckUser(r.User)
}

func nanoseconds(t time.Time) (int64, error) {
	switch {
	case t.IsZero():
		return 0, nil
	case t.Unix() < 0 || t.Year() > 2200:
		return 0, invalid("the time %s is not between the years 1970 and 2200", t.Format(time.RFC3339))
	}
	return t.UnixNano(), nil
}

func admitUser(c *keyspace.Catalog, given accessadmin.RevokedUser) (string, error) {
	if _, found := c.Access.RevokedUser(given.User); !found {
		return "", notFound("user %.80q is not revoked", given.User)
	}
	c.Access.RevokedUsers = slices.DeleteFunc(c.Access.RevokedUsers, func(r keyspace.RevokedUser) bool { return r.User == given.User })
	return fmt.Sprintf("the certificates of user %q are admitted again", given.User), nil
}

// unlessRevoked checks the caller again when its change has its turn. Two administrators could
// otherwise revoke each other at the same moment, and leave none.
func unlessRevoked(who keyspace.Caller, do change) change {
	return func(c *keyspace.Catalog) ([]string, error) {
		if err := c.CheckCertificates(who); err != nil {
			return nil, err
		}
		return do(c)
	}
}

func revokedUsersOf(c *keyspace.Catalog) []accessadmin.RevokedUser {
	all := []accessadmin.RevokedUser{}
	for _, r := range c.Access.RevokedUsers {
		shown := accessadmin.RevokedUser{
			User: r.User, Until: time.Unix(0, r.Until).UTC(), ExceptSerial: r.ExceptSerial, Precaution: r.Precaution,
		}
		if r.ExceptCreated != 0 {
			shown.ExceptCreated = time.Unix(0, r.ExceptCreated).UTC()
		}
		all = append(all, shown)
	}
	return all
}
