package keyspace

import "slices"

// MustDelegate is in the refusal of a request with which a user who may only back up could decide a
// transaction. Clients recognize the text, and send a ResolveLock with the field delegated_start of
// package extpb instead.
const MustDelegate = "must leave the resolution of locks to the stores"

// MaxDelegatedKeys limits the keys of such a request.
const MaxDelegatedKeys = 256

// MayBackUp reports whether a caller has been granted the permission to back up. Allows ignores
// that permission, because Read includes ending locks as the reader chooses.
func (c *Catalog) MayBackUp(who Caller) bool {
	_, found := slices.BinarySearch(c.Access.Backup, who.User)
	return found && !c.Revokes(who)
}
