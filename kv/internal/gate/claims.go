package gate

import "github.com/flotillakv/flotilla/internal/keyspace"

// CheckWrite returns an error unless a caller has the permission to write all keys of a range.
func (g *Gate) CheckWrite(who keyspace.Caller, keys keyspace.Range) error {
	if g == nil {
		return nil
	}
	x := g.o.Catalog.Index()
	if x == nil {
		return errNoCatalog
	}

	for _, p := range x.Parts(keys) {
		// The permission for the keys outside all keyspaces does not cover those of future ones.
		vacant := p.Keyspace == nil && p.Mode != 0 && x.Reservation == keyspace.Reserved
		if !x.Allows(who, p.Keyspace, keyspace.Write) || vacant && !mayDoAll(x, who) {
			return keyspace.Denied.Errorf("user %q may not write all of these keys: "+
				"ask an administrator to run flotilla access grant", who.User)
		}
	}
	return nil
}

// Dropped reports whether the store knows that the deletion of a keyspace has begun.
func (g *Gate) Dropped(id uint32) bool {
	if g == nil {
		return false
	}
	x := g.o.Catalog.Index()
	return x != nil && checkDropped(x, Request{Op: Put, Keyspace: id}, keyspace.Place{}) != nil
}
