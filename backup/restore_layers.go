package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/overlay"
)

// sortBytes is the memory in which a restore sorts changes.
var sortBytes = 32 << 20

// selector returns the areas whose changes are needed. It runs once r.backup has the catalog of r.at.
type selector func(ctx context.Context, full *reader, last *layer.Manifest) (area.List, error)

// addLayers replaces r.backup with the backup that Create would have made at r.at.
func (r *restoration) addLayers(ctx context.Context, changes *overlay.Builder, selectAreas selector) error {
	full, chain := r.backup, r.backup.chain(r.backup.manifest, r.backup.identities)
	path, err := chain.PathTo(ctx, r.at, r.layers)
	if err != nil {
		return err
	}
	if err := r.checkClockJump(path.Last); err != nil {
		return err
	}
	catalog, lost, err := chain.CatalogAt(ctx, path, r.at, &full.Catalog)
	if err != nil {
		return err
	}
	if r.backup, r.layers = full.withCatalog(catalog), path.Last.Number; !r.backup.validCatalog() {
		return full.Damaged(path.Last.Catalog.Name, "is malformed")
	}
	r.backup.Features = path.Last.Features
	if path.Last.Settings != nil {
		r.backup.Settings = path.Last.Settings
	}

	selected, err := selectAreas(ctx, full, path.Last)
	if err != nil {
		return err
	}

	var lostKeys []keyspace.Range
	for _, k := range lost {
		for _, keys := range k.Ranges() {
			if err := r.checkGap(problem.Keyspaces([]string{k.Name}), keys, path.Last.DropGap(k.ID)); err != nil {
				return err
			}
			lostKeys = append(lostKeys, keys)
		}
	}

	if err := r.replay(ctx, chain, path, selected, changes); err != nil {
		return err
	}
	for _, keys := range lostKeys { // what the chain has of them may be outdated
		changes.Reset(keys)
	}

	sorted, err := changes.Finish(ctx)
	if err == nil {
		r.backup.merge(full, sorted)
	}
	return err
}

// checkClockJump rejects a clock time in the layer during which the timestamps jumped into the future.
// The changes that were made at that time may have later timestamps, so it would select older data.
func (r *restoration) checkClockJump(m *layer.Manifest) error {
	const tolerance = time.Minute
	if r.At.IsZero() || r.At.After(time.Now()) || time.Until(timeOf(m.UpTo)) <= tolerance {
		return nil
	}
	advice := fmt.Sprintf("--at with a timestamp, such as %d if the scheduler's clock was correct until that time", r.at)
	return problem.Because(ErrNotRestorable, advice, "%s may select the wrong moment, because the chain's timestamps jump from %s to %s, which is in the future",
		showTime(r.at), showTime(m.After), showTime(m.UpTo))
}

// checkEarly rejects what it can before the layers are read, and returns the selected areas that they change.
func (r *restoration) checkEarly(ctx context.Context, full *reader, last *layer.Manifest) (selected area.List, err error) {
	if err = r.selectKeys(); err == nil {
		err = r.checkCluster(ctx)
	}
	if err == nil && !r.resumed {
		err = r.checkRange(ctx)
	}
	if err != nil {
		return nil, err
	}
	var raw area.List
	for _, a := range r.selected {
		if a.Transactional {
			selected = append(selected, a)
		} else {
			raw = append(raw, a)
		}
	}

	// A job finds raw keys some time after they were written, so the end of the chain counts too.
	found := slices.Concat(last.RawKeyspaces, r.rawKeyspaces)
	foundLater := slices.ContainsFunc(raw, func(a area.Area) bool { return slices.Contains(found, a.ID) })
	switch {
	case !r.OldRawKeys && (foundLater || slices.ContainsFunc(full.partsIn(raw...), full.isRaw)):
		return nil, problem.Because(ErrNotRestorable, "--old-raw-keys to restore them as they were then, or --id with a full backup",
			"the raw keys of keyspaces have no history, so chain %s has them only as of %s", full.ID, showTime(full.Timestamp))
	case len(raw) > 0:
		r.notef("raw keys have no history: if you use them in keyspaces, those written after %s are not restored",
			showTime(full.Timestamp))
	}
	return selected, nil
}

func (r *restoration) replay(ctx context.Context, chain layer.Chain, path layer.Path, selected area.List, changes *overlay.Builder) error {
	read := tally{meter: Options{Progress: r.Progress}.meter(Progress{Step: "reading layers", TotalBytes: path.Bytes})}
	return chain.Replay(ctx, path, r.at, func(c layer.Change) (err error) {
		switch _, found := selected.Find(c.Key); {
		case c.Kind == layer.Put && found:
			err = changes.Put(ctx, c.Key, c.Value, c.Deadline)
		case c.Kind == layer.Delete && found:
			err = changes.Delete(ctx, c.Key)
		case c.Kind == layer.Reset && (r.whole() || len(selected.Clip(c.Range())) > 0):
			err = r.checkGap("a range of keys", c.Range(), c.Gap())
			changes.Reset(c.Range())
		}
		return cmp.Or(err, read.count(ctx, bulk.Row{Key: c.Key, Value: c.Value}))
	})
}
