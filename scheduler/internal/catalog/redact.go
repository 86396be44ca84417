package catalog

import (
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// VisibleTo returns the catalog as a caller may see it. While rights are on, an unprivileged caller
// sees only its own grants, unless it may back up. Only the backups of a paired cluster get the hashes
// of tokens, which its standby needs. No restore uses them.
func VisibleTo(c *keyspace.Catalog, who keyspace.Caller) *keyspace.Catalog {
	switch seesAll := who.Privileged || c.MayBackUp(who); {
	case seesAll && c.Access.Pair.On:
		return c
	case seesAll || !c.Access.Enabled:
		return withoutHashes(c)
	}

	c = c.Clone()
	foreign := func(user string, _ keyspace.Right) bool { return user != who.User }
	for i := range c.Keyspaces {
		maps.DeleteFunc(c.Keyspaces[i].Grants, foreign)
	}
	maps.DeleteFunc(c.Access.Outside, foreign)
	c.Access.Hold = slices.DeleteFunc(c.Access.Hold, func(user string) bool { return user != who.User })
	c.Access.Backup, c.Access.Revoked, c.Access.RevokedUsers, c.Access.Tokens = nil, nil, nil, nil
	c.Access.Pair, c.Standby.Source = keyspace.Pair{}, keyspace.Source{}
	return c
}

func withoutHashes(c *keyspace.Catalog) *keyspace.Catalog {
	if len(c.Access.Tokens) == 0 {
		return c
	}

	visible := *c
	visible.Access.Pair.On = false // a standby must not copy these tokens
	visible.Access.Tokens = slices.Clone(c.Access.Tokens)
	for i := range visible.Access.Tokens {
		visible.Access.Tokens[i].Hash = ""
	}
	return &visible
}
