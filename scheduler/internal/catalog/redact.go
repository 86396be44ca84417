package catalog

import (
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// VisibleTo returns the catalog as a caller may see it. While rights are on, an unprivileged caller
// sees only its own grants, unless it may back up. Nobody sees the hashes of tokens, so no backup
// can bring a token back.
func VisibleTo(c *keyspace.Catalog, who keyspace.Caller) *keyspace.Catalog {
	if !c.Access.Enabled || who.Privileged || c.MayBackUp(who) {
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
	c.Standby.Source = keyspace.Source{}
	return c
}

func withoutHashes(c *keyspace.Catalog) *keyspace.Catalog {
	if len(c.Access.Tokens) == 0 {
		return c
	}

	visible := *c
	visible.Access.Tokens = slices.Clone(c.Access.Tokens)
	for i := range visible.Access.Tokens {
		visible.Access.Tokens[i].Hash = ""
	}
	return &visible
}
