package access

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// describe returns the rights of a catalog, and what the members and stores have said about them.
// Gateways need no grants, so they are never locked out.
func describe(c *keyspace.Catalog, members []member, sightings []sighting, unsecured, unconfirmed []uint64, gateways []string) *accessadmin.Access {
	a := &accessadmin.Access{
		Revision: c.Revision, Enabled: c.Access.Enabled, Revoked: append([]string{}, c.Access.Revoked...), Seen: seenBy(members),
		LockedOut: []string{}, Unsecured: storeNames(unsecured), Unconfirmed: storeNames(unconfirmed),
	}
	a.Grants, a.Ungranted = grantsOf(c)
	a.RevokedUsers, a.Certificates = revokedUsersOf(c), certificatesOf(c, sightings)
	revoked := make(map[string]bool)
	for _, known := range a.Certificates {
		revoked[known.Serial] = known.Revoked
	}

	reads := make(map[string]bool)
	for _, g := range a.Grants {
		reads[g.User] = reads[g.User] || g.Right != accessadmin.Hold
	}
	for _, seen := range a.Seen {
		if seen.Token && c.Access.Token(seen.Serial) == nil { // it is revoked
			continue
		}
		if !reads[seen.User] && !slices.Contains(gateways, seen.User) && !revoked[seen.Serial] && !slices.Contains(a.Revoked, seen.Serial) {
			insert(&a.LockedOut, seen.User)
		}
	}
	for _, m := range members {
		if m.answered && !m.Secured {
			a.Unsecured = append(a.Unsecured, m.name)
		}
		if !m.answered || m.Revision < c.Revision {
			a.Unconfirmed = append(a.Unconfirmed, m.name)
		}
	}
	return a
}

func storeNames(ids []uint64) []string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = fmt.Sprint("store ", id)
	}
	return names
}

// grantsOf returns all grants, and the keyspaces that are served and have none.
func grantsOf(c *keyspace.Catalog) (grants []accessadmin.Grant, ungranted []string) {
	grants, ungranted = []accessadmin.Grant{}, []string{}
	for i := range c.Keyspaces {
		k := &c.Keyspaces[i]
		if k.State == keyspace.Tombstone {
			continue
		}
		if k.State == keyspace.Enabled && len(k.Grants) == 0 {
			ungranted = append(ungranted, k.Name)
		}
		for user, right := range k.Grants {
			grants = append(grants, accessadmin.Grant{User: user, Right: string(right), Keyspace: k.Name})
		}
	}
	for user, right := range c.Access.Outside {
		grants = append(grants, accessadmin.Grant{User: user, Right: string(right), Outside: true})
	}
	for _, user := range c.Access.Hold {
		grants = append(grants, accessadmin.Grant{User: user, Right: accessadmin.Hold})
	}
	for _, user := range c.Access.Backup {
		grants = append(grants, accessadmin.Grant{User: user, Right: accessadmin.Backup})
	}
	slices.SortStableFunc(grants, func(a, b accessadmin.Grant) int { return cmp.Compare(a.User, b.User) })
	return grants, ungranted
}

// seenBy returns each certificate with its last call to any member.
func seenBy(members []member) []accessadmin.SeenCertificate {
	all := []accessadmin.SeenCertificate{}
	for _, m := range members {
		all = append(all, m.Seen...)
	}
	slices.SortFunc(all, func(a, b accessadmin.SeenCertificate) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Serial, b.Serial), b.Time.Compare(a.Time))
	})
	return slices.CompactFunc(all, func(a, b accessadmin.SeenCertificate) bool { return a.User == b.User && a.Serial == b.Serial })
}
