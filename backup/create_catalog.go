package backup

import (
	"context"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

// errStandby rejects the backup of a standby, whose snapshots have parts of the source's transactions.
var errStandby = problem.NotMet("the backups of its source, or this command after flotilla standby promote",
	"the cluster is a standby, which cannot be backed up")

// whole reports whether the backup is of the whole cluster.
func (c *creation) whole() bool { return c.Keyspace == "" && len(c.Prefix) == 0 }

func (c *creation) areasIn(catalog *keyspace.Catalog) area.List {
	return area.OfBackup(catalog, c.Transactional, c.Keyspace, c.Prefix)
}

// checkCatalog rejects a backup that cannot succeed with a catalog.
func (c *creation) checkCatalog(ctx context.Context, catalog *keyspace.Catalog) error {
	switch {
	case catalog.Standby.Follows():
		return errStandby
	case catalog.Kind == kind.Transactional && !c.Transactional:
		return problem.NotMet("the same command again", "the cluster has become transactional since the backup began")
	case c.Keyspace != "" && !area.Exists(catalog.Named(c.Keyspace)):
		return noKeyspace("flotilla keyspace list", "the cluster", c.Keyspace)
	case c.Keyspace != "" && len(c.Prefix) > 0 && catalog.Named(c.Keyspace).Etcd():
		return problem.Invalid("no --prefix", "keyspace %q is for etcd's API, and can only be backed up whole", c.Keyspace)
	case c.chain && c.Keyspace != "" && catalog.Named(c.Keyspace).Kind == kind.Raw:
		return problem.Because(ErrWrongKind, "flotilla backup create without --incremental",
			"keyspace %q holds raw keys, which have no history, so only full backups can copy them", c.Keyspace)
	case len(c.areasIn(catalog)) == 0:
		return problem.Invalid("--keyspace, or another --prefix", "the prefix %q lies in the ranges of API V2, or in a keyspace that is being deleted", c.Prefix)
	}
	return c.checkRights(ctx, catalog)
}

// checkPrefix rejects a prefix that no key has. It is probably misspelled, or meant for a keyspace.
func (c *creation) checkPrefix(ctx context.Context) error {
	if len(c.Prefix) == 0 || c.AllowEmpty {
		return nil
	}
	catalog, err := c.ReadCatalog(ctx)
	if err == nil {
		err = c.checkCatalog(ctx, catalog)
	}
	if err != nil {
		return err
	}

	switch empty, err := c.AreEmpty(ctx, c.areasIn(catalog)); {
	case err != nil || !empty:
		return err
	case c.Keyspace != "":
		return problem.Because(ErrNotFound, "another --prefix, or --allow-empty",
			"nothing was copied, because keyspace %q has no key with the prefix %q", c.Keyspace, c.Prefix)
	}
	return problem.Because(ErrNotFound, "--keyspace with the keyspace that has the keys, another --prefix, or --allow-empty",
		"nothing was copied, because no key outside the keyspaces has the prefix %q", c.Prefix)
}

func (c *creation) changesUntil(now *keyspace.Catalog) area.Changes {
	return c.areas.ChangesBetween(&c.Catalog, now, c.whole())
}

// omissions returns the keyspaces that the backup must leave out. REQUIRES: all rows have been read.
func (c *creation) omissions(ctx context.Context) (area.Changes, error) {
	now, err := c.ReadCatalog(ctx)
	if err != nil {
		return area.Changes{}, err
	}
	ch := c.changesUntil(now)
	if len(ch.Fatal) > 0 {
		c.discard(ctx)
		return ch, problem.NotMet("flotilla keyspace list", "no backup was made, because the drop of the %s deleted keys while they were copied", problem.Keyspaces(ch.Fatal))
	}
	if len(ch.Created) > 0 {
		c.notef("created after the backup's time, and so left out: %s", problem.Keyspaces(ch.Created))
	}
	if len(ch.Dropped) > 0 {
		c.notef("deleted while the backup ran, and so left out: %s", problem.Keyspaces(ch.Dropped))
	}

	// The stores report the deletion of transactional keys themselves.
	if !c.Transactional && len(c.areas.Outside()) > 0 && area.HasForgotten(now, c.Catalog.LastID) {
		c.discard(ctx)
		return ch, problem.NotMet("the command again, or --keyspace",
			"no backup was made, because more keyspaces were created and deleted meanwhile than the cluster remembers, and they may have taken keys with them")
	}
	return ch, nil
}

// storedCatalog returns what the index keeps of the catalog, which is the zero value if no reader needs it.
func (c *creation) storedCatalog(dropped []string) keyspace.Catalog {
	stored := area.Lasting(&c.Catalog, dropped)
	promoted := stored.Standby.Promoted != 0 // a standby needs the number, and must not load a rehearsal
	switch {
	case c.Keyspace != "":
		k := stored.Named(c.Keyspace)
		stored.Keyspaces = []keyspace.Keyspace{{ID: k.ID, Name: k.Name, Prefix: k.Prefix, State: k.State, Kind: k.Kind}}
		if k.Etcd() {
			stored.Keyspaces[0].Config = map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd}
		}
		stored.Access = keyspace.Access{}
	case !c.whole() || len(stored.Keyspaces) == 0 && !remote.HasRights(stored) && !promoted:
		return keyspace.Catalog{}
	}
	return *stored
}
