package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// findRawKeys returns the sorted ids of the keyspaces in which the chain has met raw keys, given
// those that are known. Layers have no raw keys, so they list these ids for a restore.
func (c *chainWriter) findRawKeys(ctx context.Context, catalog *keyspace.Catalog, known []uint32) ([]uint32, error) {
	raw := slices.DeleteFunc(c.areasIn(catalog), func(a area.Area) bool { return a.Transactional })
	empty := make([]bool, len(raw))
	err := c.each(ctx, len(raw), func(ctx context.Context, i int) (err error) {
		if _, found := slices.BinarySearch(known, raw[i].ID); !found {
			empty[i], err = c.AreEmpty(ctx, raw[i:i+1])
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("look for raw keys: %w", err)
	}

	var ids []uint32
	for i, a := range raw {
		if !empty[i] {
			ids = append(ids, a.ID)
		}
	}
	return ids, nil
}

// updateRawKeys records in the next layers which keyspaces have raw keys.
func (c *chainWriter) updateRawKeys(ctx context.Context) error {
	catalog, err := c.currentCatalog(ctx)
	if err != nil {
		return err
	}
	ids, err := c.findRawKeys(ctx, catalog, c.layers.RawKeyspaces)
	if err == nil {
		c.setRawKeys(catalog, ids)
	}
	return err
}

// setRawKeys takes a result of findRawKeys, and tells the user about each keyspace once.
func (c *chainWriter) setRawKeys(catalog *keyspace.Catalog, ids []uint32) {
	var names []string
	for _, id := range ids {
		if _, found := slices.BinarySearch(c.notedRaw, id); !found {
			names = append(names, catalog.WithID(id).Name)
		}
	}
	c.layers.RawKeyspaces, c.notedRaw = ids, ids

	if len(names) > 0 {
		c.notef("the raw keys of keyspaces have no history: chain %s has those of the %s only as of %s, so they still need full backups",
			c.full.ID, problem.Keyspaces(names), showTime(c.full.Timestamp))
	}
}
