package backup

import (
	"context"
	"fmt"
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

	// SkipVerify counts every complete backup as intact, without reading its files.
	SkipVerify bool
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
//
// Prune first compares the checksums of the backups that displace others. One that fails stays, and
// does not count. That is an error, as is a backup that cannot be deleted, but the work goes on.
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

	var faults []error
	now := time.Now()
	if !o.SkipVerify {
		entries, faults = withoutCorrupt(ctx, b, entries, o.Keep, now)
	}

	for _, e := range old(entries, o.Keep, now) {
		if !o.DryRun {
			if err := (folder{b, e.ID}).removeAll(ctx); err != nil {
				faults = append(faults, fmt.Errorf("remove backup %s: %w", e.ID, err))
				continue
			}
		}
		removed = append(removed, e)
	}

	if err := ctx.Err(); err != nil {
		return removed, err
	}
	return removed, firstOf(faults)
}

// withoutCorrupt verifies the backups that would displace others, and leaves out those that fail.
// An older backup then stays in place of each, and is verified in its turn.
func withoutCorrupt(ctx context.Context, b bucket.Bucket, entries []Entry, keep int, now time.Time) (_ []Entry, faults []error) {
	v := verifier{meter: Options{}.meter(Progress{})}
	toRemove := old(entries, keep, now)
	for i := len(entries) - 1; i >= 0; i-- {
		e := entries[i]
		if !displaces(e, toRemove) {
			continue
		}

		if err := firstOf(v.verifyEntry(ctx, b, e).Faults); err != nil {
			faults = append(faults, fmt.Errorf("backup %s does not count, and an older one stays in its place: %w", e.ID, err))
			entries = slices.Delete(entries, i, i+1)
			toRemove = old(entries, keep, now)
		}
	}
	return entries, faults
}

// displaces reports whether a backup stays, while an older one of its series is to be removed.
func displaces(e Entry, toRemove []Entry) bool {
	isSelf := func(other Entry) bool { return other.ID == e.ID }
	isOlder := func(other Entry) bool { return other.start() <= e.start() && other.series() == e.series() }
	return e.State == Complete && !slices.ContainsFunc(toRemove, isSelf) && slices.ContainsFunc(toRemove, isOlder)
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
