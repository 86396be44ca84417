package backup

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Missing is a range that may lack keys after a restore with [RestoreOptions].AllowGaps.
type Missing struct {
	// The keys in [From, To) as the backup has them, within Keyspace if there is one. An empty bound
	// is no bound.
	Keyspace string
	From, To []byte

	// DeletedAt is a time by which the keys had been deleted with their history.
	DeletedAt time.Time
}

// checkDeletions applies checkGap to the ranges that were deleted during the full backup.
func (r *restoration) checkDeletions(full *reader) error {
	deletions := full.Deletions
	if len(deletions) == 0 { // earlier releases record only a range that covers them all
		deletions = []layer.Deletion{{Start: full.DeletedFrom, End: full.DeletedTo, At: full.DeletedAt}}
	}

	for _, d := range deletions {
		if err := r.checkGap("a keyspace or a range of keys", d.Range(), layer.Gap{After: full.Timestamp - 1, Before: d.At}); err != nil {
			return err
		}
	}
	return nil
}

// checkGap takes keys that are unknown during a gap. If the restore needs any of them, it fails, or
// records them as missing. REQUIRES: selectKeys has run.
func (r *restoration) checkGap(what string, keys keyspace.Range, g layer.Gap) error {
	if !g.Contains(r.at) {
		return nil
	}

	needed := r.selected.Clip(keys)
	if len(needed) == 0 && r.whole() { // a keyspace may have come and gone between two catalogs
		needed = area.List{{Range: keys, Transactional: true}}
	}

	for _, a := range needed {
		if !a.Transactional { // layers have no raw keys in any case
			continue
		}
		if k := r.backup.Catalog.Named(a.Keyspace); k != nil && k.Etcd() && !r.whole() {
			return problem.Because(ErrNotRestorable, "--at with a time that flotilla backup list shows",
				"%s cannot be restored: keyspace %q is for etcd's API and must be whole, but has a gap between %s and %s",
				showTime(r.at), k.Name, showTime(g.After), showTime(g.Before))
		}
		if !r.AllowGaps {
			return problem.Because(ErrNotRestorable, "--allow-gaps to restore all other keys, or --at with a time that flotilla backup list shows",
				"%s cannot be restored: %s was deleted with its history between %s and %s", showTime(r.at), what, showTime(g.After), showTime(g.Before))
		}
		r.missing = append(r.missing, r.missingIn(a, g))
	}
	return nil
}

// missingIn describes a part of an area with the keys that its users see.
func (r *restoration) missingIn(a area.Area, g layer.Gap) Missing {
	var prefix []byte
	if k := r.backup.Catalog.Named(a.Keyspace); k != nil {
		mode, _ := area.OfKeyspace(&r.backup.Catalog, k, nil).Find(a.Start)
		prefix = mode.Start
	}

	strip := func(bound []byte) []byte {
		if rest, inside := bytes.CutPrefix(bound, prefix); inside && len(rest) > 0 {
			return bytes.Clone(rest)
		}
		return nil
	}
	return Missing{Keyspace: a.Keyspace, From: strip(a.Start), To: strip(a.End), DeletedAt: timeOf(g.Before)}
}

// joinMissing sorts ranges, and joins those that touch, because a deletion arrives in many pieces.
func joinMissing(all []Missing) (joined []Missing) {
	slices.SortFunc(all, func(a, b Missing) int {
		return cmp.Or(cmp.Compare(a.Keyspace, b.Keyspace), bytes.Compare(a.From, b.From))
	})

	for _, m := range all {
		if len(joined) == 0 || !joined[len(joined)-1].reaches(m) {
			joined = append(joined, m)
			continue
		}

		last := &joined[len(joined)-1]
		if len(last.To) > 0 && area.Within(last.To, nil, m.To) {
			last.To = m.To
		}
		if m.DeletedAt.After(last.DeletedAt) {
			last.DeletedAt = m.DeletedAt
		}
	}
	return joined
}

func (m Missing) reaches(next Missing) bool {
	return m.Keyspace == next.Keyspace && (len(m.To) == 0 || bytes.Compare(next.From, m.To) <= 0)
}
