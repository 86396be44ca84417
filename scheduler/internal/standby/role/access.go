package role

import (
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// flotilla init gives out these names in every cluster. Their holders at the source are not those here,
// and the standby needs its own for the promotion, and afterwards.
const (
	firstAdmin = "admin"
	backupJob  = "backup"
)

// mirroredGrants keeps the standby's own grants only if the source needs none.
func mirroredGrants(own, source keyspace.Grants, permissions bool) keyspace.Grants {
	all := make(keyspace.Grants)
	if !permissions {
		maps.Copy(all, own)
	}
	maps.Copy(all, source)
	return all
}

// mirrorGrants copies the grants that belong to no keyspace.
func mirrorGrants(own, source *keyspace.Access) {
	own.Outside = mirroredGrants(own.Outside, source.Outside, source.Enabled)
	if !source.Enabled {
		return
	}

	backup := slices.Clone(source.Backup)
	if i, found := slices.BinarySearch(backup, backupJob); !found && slices.Contains(own.Backup, backupJob) {
		backup = slices.Insert(backup, i, backupJob)
	}
	own.Hold, own.Backup = slices.Clone(source.Hold), backup
}

// needs reports whether the standby itself works under a user's name.
func needs(w World, user string) bool {
	return user == firstAdmin || user == backupJob || user == w.Caller.Certificate.Holder
}

// mirrorRevocations applies each of the source's revocations of a user once, to a standby that has
// folders of its own. It never admits a user.
func mirrorRevocations(c, source *keyspace.Catalog, w World) {
	copies := c.Standby.Source.Users
	for _, r := range source.Access.RevokedUsers {
		_, known := c.Access.RevokedUser(r.User)
		needed := needs(w, r.User)
		switch {
		case w.IsServer(r.User) || r.Until <= copies[r.User].Until:
		case r.Precaution: // as in a restore, a precaution never replaces the cluster's own entry
			if !known && !needed {
				c.Access.RevokeUser(r)
			}
		case needed:
			copies[r.User] = keyspace.CopiedRevocation{Until: r.Until, Spared: true}
		default:
			copies[r.User] = keyspace.CopiedRevocation{Until: r.Until, Applied: revoke(c, r, source.Standby.Promoted, w)}
		}
	}
}

// revoke returns Until of the user's entry, or 0 if it leaves the entry as it was.
func revoke(c *keyspace.Catalog, r keyspace.RevokedUser, sourcePromoted uint64, w World) int64 {
	present, known := c.Access.RevokedUser(r.User)
	switch following := c.Standby.Reached.IsSet(); {
	case following:
		// The standby learns of a revocation some time later, and may have given the user a folder meanwhile.
		r.Until = max(r.Until, base.Time(w.Now).UnixNano(), present.Until+1)
	case known && !present.Precaution && r.ExceptSerial != "" && r.Until <= base.Time(sourcePromoted).UnixNano():
		// The source has replaced the user's key while it was this cluster's standby, and so has only
		// repeated what was done here. A copy would lock the user out after every switch.
		return 0
	}

	c.Access.DeleteTokens(func(t keyspace.Token) bool { return covers(r, t) })
	if !c.Access.RevokeUser(r) {
		return 0
	}
	return r.Until
}

// remember records what a promotion must tell the operator.
func remember(c, source *keyspace.Catalog, rawKeyspaces []string) {
	s := &c.Standby.Source
	s.Permissions, s.Raw, s.Revoked = source.Access.Enabled, rawKeyspaces, source.Access.Revoked

	s.Number, s.Dropping, s.Recovered = source.Standby.Promotion.Number, nil, make(map[uint32]uint64)
	for i := range source.Keyspaces {
		k := &source.Keyspaces[i]
		if k.DropAt != 0 {
			s.Dropping = append(s.Dropping, k.Name)
		}
		if id, copied := s.Keyspaces[k.ID]; copied && k.RecoveredAt != 0 {
			s.Recovered[id] = k.RecoveredAt
		}
	}

	for _, serial := range slices.Sorted(maps.Keys(s.Tokens)) {
		if source.Access.Token(serial) == nil {
			s.LostTokens = append(s.LostTokens, s.Tokens[serial])
		}
	}
	slices.Sort(s.LostTokens)
	s.LostTokens = slices.Compact(s.LostTokens)

	s.Tokens = make(map[string]string)
	for _, t := range source.Access.Tokens {
		s.Tokens[t.Serial] = t.User
	}
}
