package layer

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// KeyspaceIDs returns the ids of a catalog's keyspaces.
func KeyspaceIDs(c *keyspace.Catalog) (ids []uint32) {
	for _, k := range c.Keyspaces {
		ids = append(ids, k.ID)
	}
	return ids
}

// CatalogAt returns the catalog for the time of a path, given that of the full backup. The keyspaces
// in lost were deleted later in the last layer, so their keys at that time are unknown.
func (c Chain) CatalogAt(ctx context.Context, p Path, at uint64, first *keyspace.Catalog) (_ *keyspace.Catalog, lost []keyspace.Keyspace, _ error) {
	after, err := c.catalog(ctx, p.Last, first)
	if err != nil || at == p.Last.UpTo {
		return after, nil, err
	}
	before, err := c.catalog(ctx, p.Previous, first)
	if err != nil {
		return nil, nil, err
	}

	before = before.Clone()
	before.Keyspaces = slices.DeleteFunc(before.Keyspaces, func(k keyspace.Keyspace) bool {
		return after.WithID(k.ID) == nil && !p.Last.DropGap(k.ID).Contains(at)
	})
	between, lost := catalogBetween(before, after, client.Timestamp(at).Time())
	return between, lost, nil
}

// LatestCatalog returns the catalog at the end of a chain, given that of the full backup. If it
// cannot read that one, it returns the error together with an earlier catalog.
func (c Chain) LatestCatalog(ctx context.Context, s Survey, first *keyspace.Catalog) (_ *keyspace.Catalog, failure error) {
	for _, number := range []int{s.Layers, s.Last.Number} {
		var catalog *keyspace.Catalog
		m, err := c.manifest(ctx, number)
		if err == nil {
			catalog, err = c.catalog(ctx, m, first)
		}
		if err == nil {
			return catalog, failure
		}
		failure = cmp.Or(failure, err)
	}
	return first, failure
}

// catalog returns the catalog at the end of a layer, given that of the full backup.
func (c Chain) catalog(ctx context.Context, m *Manifest, first *keyspace.Catalog) (*keyspace.Catalog, error) {
	if m.Catalog.Name == "" {
		return first, nil
	}
	stored, err := c.Read(ctx, m.Catalog)
	if err != nil {
		return nil, err
	}
	catalog := new(keyspace.Catalog)
	text, err := seal.ReadAll(stored, c.Identities)
	if err != nil || json.Unmarshal(text, catalog) != nil || catalog.Validate() != nil {
		return nil, c.Damaged(m.Catalog.Name, "is malformed")
	}
	return catalog, nil
}

// catalogBetween returns the catalog for a time inside a layer. The cluster keeps no history of it,
// so that is the catalog before the layer, with the keyspaces that were created until the time, and
// with the later lists of revoked certificates and users.
func catalogBetween(before, after *keyspace.Catalog, at time.Time) (c *keyspace.Catalog, lost []keyspace.Keyspace) {
	c = before.Clone()
	c.Access.Revoked = after.Access.Revoked
	c.Access.RevokedUsers = slices.Clone(after.Access.RevokedUsers)
	lost = slices.DeleteFunc(slices.Clone(c.Keyspaces), func(k keyspace.Keyspace) bool { return after.WithID(k.ID) != nil })
	for _, k := range after.Keyspaces {
		replaces := func(old keyspace.Keyspace) bool { return old.Name == k.Name || old.Ranges()[0].Overlaps(k.Ranges()[0]) }
		if before.WithID(k.ID) != nil || k.CreatedAt > at.Unix() || slices.ContainsFunc(lost, replaces) {
			continue
		}
		c.Keyspaces, c.Revision, c.Kind, c.LastID = append(c.Keyspaces, k), after.Revision, after.Kind, after.LastID
		if k.V2() {
			c.Reservation = after.Reservation
		}
	}
	slices.SortFunc(c.Keyspaces, func(a, b keyspace.Keyspace) int { return cmp.Compare(a.ID, b.ID) })
	return c, lost
}
