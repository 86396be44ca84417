package backup

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/problem"
)

// abandonedAfter is how long a backup without a manifest may get no new file before Prune removes it.
const abandonedAfter = 24 * time.Hour

// PruneOptions configure Prune.
type PruneOptions struct {
	// Keep is the number of complete backups that remain of each cluster, keyspace and prefix. It must be positive.
	Keep int

	// DryRun returns what would be removed, and removes nothing.
	DryRun bool
}

// Prune removes the old backups at a URL, and returns them, also after an error.
//
// A backup is old if Keep newer ones of the same cluster, keyspace and prefix are [Complete]. So a backup of
// a prefix or of a new, empty cluster never displaces another. An incomplete backup is removed after
// a day without a new file. So is one that lacks only its manifest, once Keep newer ones are complete.
// One with an unreadable manifest stays, because a later release may have written it.
//
// A chain counts as one backup of the time of its beginning, and is removed as a whole. It stays while
// it has the latest data, or may still get layers: for its HoldChainFor after its end, and at least
// [DefaultChainHold], unless a newer chain ends later. One without a restorable time displaces nothing.
func Prune(ctx context.Context, url string, o PruneOptions) (removed []Entry, err error) {
	if o.Keep < 1 {
		return nil, problem.Invalid("--keep 1 or more", "at least one backup must remain")
	}
	b, err := bucket.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	entries, err := list(ctx, b)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, noBackups(b)
	}
	for _, e := range old(entries, o.Keep, time.Now()) {
		if !o.DryRun {
			if err := (folder{b, e.ID}).removeAll(ctx); err != nil {
				return removed, err
			}
		}
		removed = append(removed, e)
	}
	return removed, nil
}

// old returns the entries to remove, the oldest first.
func old(entries []Entry, keep int, now time.Time) (found []Entry) {
	newer, newerOfAny := make(map[series]int), 0
	ends, latest := make(map[series]uint64), make(map[series]uint64) // of the newer chains, and of all newer backups
	for _, e := range slices.Backward(entries) {
		if e.Chain && e.State == Complete && len(e.Restorable) == 0 && newer[e.series()] < keep {
			continue
		}
		growing := e.Chain && e.State == Complete && e.end() > ends[e.series()] && now.Sub(timeOf(e.end())) < max(e.survey.Hold(), DefaultChainHold)
		if growing {
			ends[e.series()] = e.end()
		}
		dispensable := e.State == Incomplete || e.manifestMissing && newerOfAny >= keep
		abandoned := dispensable && now.Sub(e.modified) > abandonedAfter && now.Sub(e.Time) > abandonedAfter
		hasLatestData := e.Chain && moment{}.in(e) > latest[e.series()]
		if abandoned || e.hasManifest() && newer[e.series()] >= keep && !growing && !hasLatestData {
			found = append(found, e)
		} else if e.State == Complete {
			newer[e.series()]++
			newerOfAny++
			latest[e.series()] = max(latest[e.series()], moment{}.in(e))
		}
	}
	slices.Reverse(found)
	return found
}

// removeAll deletes the index first, and the manifest last. If it is interrupted, the backup is
// unusable and still known to be old, so the next Prune ends the work.
func (d folder) removeAll(ctx context.Context) error {
	found, err := d.list(ctx)
	if err != nil {
		return err
	}
	delete(found, manifestName)
	names := slices.Collect(maps.Keys(found))
	indexes := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name, "index-") })
	for _, names := range [][]string{indexes, names} {
		if err := d.remove(ctx, names); err != nil {
			return err
		}
	}
	return d.bucket.Delete(ctx, d.path(manifestName))
}

func (d folder) remove(ctx context.Context, names []string) error {
	return Options{Parallel: 16}.each(ctx, len(names), func(ctx context.Context, i int) error {
		return d.bucket.Delete(ctx, d.path(names[i]))
	})
}
