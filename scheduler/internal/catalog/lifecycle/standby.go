package lifecycle

import (
	"bytes"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// CheckOwnChange returns an error if a standby changes what it copies from its source. A drop would
// lose keys, and the follower would undo any other such change.
func CheckOwnChange(before, after *keyspace.Catalog) error {
	if before.Standby.Follows() && !bytes.Equal(copied(before), copied(after)) {
		return refusedf("this cluster is a standby, which copies its keyspaces and permissions: " +
			"change them at the source, or after flotilla standby promote")
	}
	return nil
}

// copied encodes the parts of a catalog that a standby takes from its source.
func copied(c *keyspace.Catalog) []byte {
	c = c.Clone()
	part := keyspace.Catalog{Keyspaces: c.Keyspaces}
	for i := range part.Keyspaces {
		k := &part.Keyspaces[i]
		if k.ID == keyspace.DefaultID { // it has the ports, some of which are the standby's own
			k.Config = nil
		}
		if !c.Standby.Source.Permissions {
			k.Grants = nil
		}
	}
	if c.Standby.Source.Permissions {
		part.Access.Outside = c.Access.Outside
	}
	part.Access.TokensEnabled = c.Standby.Source.SharesTokens && c.Access.TokensEnabled
	return part.Encode()
}
