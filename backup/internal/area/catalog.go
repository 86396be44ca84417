package area

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Changes are the keyspaces that have come and gone since a backup began, as far as they concern it.
type Changes struct {
	Created []string
	Dropped []string // the deletion of a range ignores holds, so their rows may be incomplete
	Fatal   []string // dropped too, but their files cannot just be left out
}

// All returns the names of all these keyspaces.
func (ch Changes) All() []string { return slices.Concat(ch.Created, ch.Dropped, ch.Fatal) }

// ChangesBetween compares the catalog of a backup's areas with a later one.
func (all List) ChangesBetween(then, now *keyspace.Catalog, whole bool) (ch Changes) {
	for _, a := range all {
		if a.DroppedFrom(now) && !slices.Contains(ch.Dropped, a.Keyspace) {
			ch.Dropped = append(ch.Dropped, a.Keyspace)
		}
	}
	if !whole {
		ch.Dropped, ch.Fatal = nil, ch.Dropped
	}
	for _, k := range now.Keyspaces {
		switch before := then.WithID(k.ID); {
		case k.State == keyspace.Creating || before != nil && before.State != keyspace.Creating:
		case Exists(&k) && whole:
			ch.Created = append(ch.Created, k.Name)
		case !Exists(&k) && !k.V2() && len(all.Clip(keyspace.PrefixRange(k.Prefix))) > 0:
			ch.Fatal = append(ch.Fatal, k.Name) // it has taken keys with it that were outside all keyspaces
		}
	}
	return ch
}

// HasForgotten reports whether a keyspace after some id has not even left a tombstone.
func HasForgotten(c *keyspace.Catalog, after uint32) bool {
	for id := after + 1; id <= c.LastID; id++ {
		if c.WithID(id) == nil {
			return true
		}
	}
	return false
}

// NamesIn returns the names of a catalog's keyspaces.
func NamesIn(c *keyspace.Catalog) (names []string) {
	for _, k := range c.Keyspaces {
		names = append(names, k.Name)
	}
	return names
}

// HasKinds reports whether a keyspace of a catalog is restricted to one kind of keys.
func HasKinds(c *keyspace.Catalog) bool {
	return slices.ContainsFunc(c.Keyspaces, func(k keyspace.Keyspace) bool { return k.Kind != "" })
}

// Lasting returns a catalog without some keyspaces, and without what is being created or deleted.
func Lasting(c *keyspace.Catalog, dropped []string) *keyspace.Catalog {
	stored := c.Clone()
	if stored.Reservation != keyspace.Reserved {
		stored.Reservation = keyspace.Unreserved
	}
	stored.Keyspaces = slices.DeleteFunc(stored.Keyspaces, func(k keyspace.Keyspace) bool { return !Exists(&k) || slices.Contains(dropped, k.Name) })
	return stored
}

// DroppedAfter reports whether a keyspace with some of the keys may have been dropped after a time.
// The catalog has only the second of that.
func DroppedAfter(c *keyspace.Catalog, keys keyspace.Range, at time.Time) bool {
	return slices.ContainsFunc(c.Keyspaces, func(k keyspace.Keyspace) bool {
		return !Exists(&k) && k.State != keyspace.Creating && k.StateChangedAt >= at.Unix() && slices.ContainsFunc(k.Ranges(), keys.Overlaps)
	})
}
