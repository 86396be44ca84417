package backup

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

// whole reports whether the backup is of the whole cluster.
func (c *creation) whole() bool { return c.Keyspace == "" && len(c.Prefix) == 0 }

func (c *creation) areasIn(catalog *keyspace.Catalog) area.List {
	return area.OfBackup(catalog, c.Transactional, c.Keyspace, c.Prefix)
}

// checkCatalog rejects a backup that cannot succeed with a catalog.
func (c *creation) checkCatalog(ctx context.Context, catalog *keyspace.Catalog) error {
	switch {
	case catalog.Kind == kind.Transactional && !c.Transactional:
		return problem.NotMet("the same command again", "the cluster has become transactional since the backup began")
	case c.Keyspace != "" && !area.Exists(catalog.Named(c.Keyspace)):
		return noKeyspace("flotilla keyspace list", "the cluster", c.Keyspace)
	case len(c.areasIn(catalog)) == 0:
		return problem.Invalid("--keyspace, or another --prefix", "the prefix %q lies in the ranges of API V2, or in a keyspace that is being deleted", c.Prefix)
	}
	return c.checkRights(ctx, catalog)
}

// changes are the keyspaces that have come and gone since a backup began, as far as they concern it.
type changes struct {
	created []string
	dropped []string // the deletion of a range ignores holds, so their rows may be incomplete
	fatal   []string // dropped too, but their files cannot just be left out
}

func (ch changes) all() []string { return slices.Concat(ch.created, ch.dropped, ch.fatal) }

func (c *creation) changesUntil(now *keyspace.Catalog) (ch changes) {
	for _, a := range c.areas {
		if a.DroppedFrom(now) && !slices.Contains(ch.dropped, a.Keyspace) {
			ch.dropped = append(ch.dropped, a.Keyspace)
		}
	}
	if !c.whole() {
		ch.dropped, ch.fatal = nil, ch.dropped
	}
	for _, k := range now.Keyspaces {
		switch before := c.Catalog.WithID(k.ID); {
		case k.State == keyspace.Creating || before != nil && before.State != keyspace.Creating:
		case area.Exists(&k) && c.whole():
			ch.created = append(ch.created, k.Name)
		case !area.Exists(&k) && !k.V2() && len(c.areas.Clip(keyspace.PrefixRange(k.Prefix))) > 0:
			ch.fatal = append(ch.fatal, k.Name) // it has taken keys with it that were outside all keyspaces
		}
	}
	return ch
}

// omissions returns the keyspaces that the backup must leave out. REQUIRES: all rows have been read.
func (c *creation) omissions(ctx context.Context) (changes, error) {
	now, err := c.ReadCatalog(ctx)
	if err != nil {
		return changes{}, err
	}
	ch := c.changesUntil(now)
	if len(ch.fatal) > 0 {
		c.pieces = [][]piece{} // no later run can use them
		if found, err := c.folder().list(ctx); err == nil {
			c.removeLeftovers(ctx, found)
		}
		return ch, problem.NotMet("flotilla keyspace list", "no backup was made, because the drop of the %s deleted keys while they were copied", problem.Keyspaces(ch.fatal))
	}
	if len(ch.created) > 0 {
		c.notef("created after the backup's time, and so left out: %s", problem.Keyspaces(ch.created))
	}
	if len(ch.dropped) > 0 {
		c.notef("deleted while the backup ran, and so left out: %s", problem.Keyspaces(ch.dropped))
	}
	if len(c.areas.Outside()) > 0 && hasForgotten(now, c.Catalog.LastID) {
		c.notef("more keyspaces were created and deleted while the backup ran than the cluster remembers; if one had a prefix, the backup may lack keys with it")
	}
	return ch, nil
}

// hasForgotten reports whether a keyspace after some id has not even left a tombstone.
func hasForgotten(c *keyspace.Catalog, after uint32) bool {
	for id := after + 1; id <= c.LastID; id++ {
		if c.WithID(id) == nil {
			return true
		}
	}
	return false
}

// storedCatalog returns what the index keeps of the catalog, which is the zero value if a restore needs nothing.
func (c *creation) storedCatalog(dropped []string) keyspace.Catalog {
	stored := lasting(&c.Catalog, dropped)
	switch {
	case c.Keyspace != "":
		k := stored.Named(c.Keyspace)
		stored.Keyspaces, stored.Access = []keyspace.Keyspace{{ID: k.ID, Name: k.Name, Prefix: k.Prefix, State: k.State}}, keyspace.Access{}
	case !c.whole() || len(stored.Keyspaces) == 0 && !remote.HasRights(stored):
		return keyspace.Catalog{}
	}
	return *stored
}

func namesIn(c *keyspace.Catalog) (names []string) {
	for _, k := range c.Keyspaces {
		names = append(names, k.Name)
	}
	return names
}

// lasting returns a catalog without some keyspaces, and without what is being created or deleted.
func lasting(c *keyspace.Catalog, dropped []string) *keyspace.Catalog {
	stored := c.Clone()
	if stored.Reservation != keyspace.Reserved {
		stored.Reservation = keyspace.Unreserved
	}
	stored.Keyspaces = slices.DeleteFunc(stored.Keyspaces, func(k keyspace.Keyspace) bool { return !area.Exists(&k) || slices.Contains(dropped, k.Name) })
	return stored
}
