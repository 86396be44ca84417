package backup

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/overlay"
)

// mergedPart says how the rows of a part result from a full backup and its layers.
type mergedPart struct {
	keyspace.Range
	full    *reader
	source  int              // the part of full that covers the range, or -1
	changes *overlay.Overlay // nil if the rows are those of the source; otherwise the summary is an estimate
}

// withCatalog returns a reader of the same keys with a later catalog, and without parts.
func (r *reader) withCatalog(c *keyspace.Catalog) *reader {
	later := &reader{
		folder: r.folder, manifest: &manifest{Info: r.Info}, index: index{Catalog: *c, Permissions: r.Permissions},
		areas: area.OfBackup(c, true, r.Keyspace, r.Prefix),
	}
	if r.Keyspace == "" {
		later.Keyspaces, later.OmittedKeyspaces = area.NamesIn(c), nil
	}
	return later
}

func (r *reader) isRaw(part int) bool {
	a, _ := r.areas.Find(r.Parts[part].From)
	return !a.Transactional
}

// merge gives r its parts. Each lies in one area and one part of the full backup, and has a limited size.
func (r *reader) merge(full *reader, changes *overlay.Overlay) {
	for _, a := range r.areas {
		starts := append(changes.Divide(a.Range, fileRowBytes), a.Start)
		for _, i := range full.partsIn(a) {
			starts = append(starts, area.MaxKey(a.Start, full.Parts[i].From))
		}
		slices.SortFunc(starts, bytes.Compare)
		bounds := append(slices.CompactFunc(starts, bytes.Equal), a.End)
		for i := range len(bounds) - 1 {
			a.Start, a.End = bounds[i], bounds[i+1]
			r.addMerged(a, full, changes)
		}
	}
}

func (r *reader) addMerged(a area.Area, full *reader, changes *overlay.Overlay) {
	var p part
	m := mergedPart{Range: a.Range, full: full, source: -1}
	size, changed := changes.Measure(a.Range)
	if found := full.partsIn(a); len(found) > 0 && full.isRaw(found[0]) != a.Transactional {
		m.source, p = found[0], full.Parts[found[0]]
		from, to := full.bounds(m.source)
		if changed = changed || !bytes.Equal(to, a.End); !bytes.Equal(from, a.Start) {
			changed, p.Bytes = true, 0 // an earlier part has counted them
		}
	}
	if changed && a.Transactional {
		m.changes, p.Bytes, p.LongestKey = changes, p.Bytes+size, max(p.LongestKey, changes.LongestKey)
	}
	if p.From = a.Start; m.source >= 0 || m.changes != nil {
		r.Parts, r.merged = append(r.Parts, p), append(r.merged, m)
	}
}

// load reads the rows of a part. A row is valid until the next one. An error is the last element.
func (r *reader) load(ctx context.Context, i int) iter.Seq2[bulk.Row, error] {
	if r.merged != nil {
		m := r.merged[i]
		if m.changes == nil {
			return m.full.load(ctx, m.source)
		}
		return m.changes.Apply(ctx, m.Range, m.full.load(ctx, m.source))
	}
	return func(yield func(bulk.Row, error) bool) {
		if i < 0 {
			return
		}
		if stored, err := r.Read(ctx, r.Rows[i]); err != nil {
			yield(bulk.Row{}, err)
		} else {
			r.rows(i, stored)(yield)
		}
	}
}

// fileOf returns the file of the full backup that a part needs, or -1.
func (r *reader) fileOf(i int) int {
	if r.merged != nil {
		return r.merged[i].source
	}
	return i
}

// nameOf names a part in a message.
func (r *reader) nameOf(i int) string {
	if r.merged != nil {
		return "chain " + r.ID
	}
	return r.path(r.Rows[i].Name)
}
