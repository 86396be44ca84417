package backup

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/rowfile"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// clockMargin is how far the clocks of the stores and of the scheduler may differ.
const clockMargin = time.Minute

// finding is the result of comparing a part with its range in the cluster.
type finding struct {
	rowfile.Summary        // of the cluster's rows
	foreign         uint64 // rows of the cluster that the backup lacks, or has with another value
	missing         uint64
	expired         uint64 // rows that are absent, and have expired or are about to
	expiring        uint64 // those of them that a load would still write
}

// verifyFiles reads the files of the full backup that remain to be loaded, so that a damaged one
// leaves the cluster as it was. addLayers has read those of the layers, and surveyEtcd those in verified.
func (r *restoration) verifyFiles(ctx context.Context, full *reader, verified map[int]bool) error {
	if r.SkipVerify {
		return nil
	}

	// r.parts lacks the keyspaces that are not created yet.
	var files []int
	for _, i := range r.backup.partsIn(r.selected...) {
		if _, done := r.loaded[i]; !done && r.backup.fileOf(i) >= 0 && !verified[r.backup.fileOf(i)] {
			files = append(files, r.backup.fileOf(i))
		}
	}
	files = slices.Compact(files)

	begun := Progress{Step: "verifying"}
	for _, i := range files {
		begun.TotalBytes += uint64(full.Rows[i].Size)
	}
	v := verifier{meter: Options{Progress: r.Progress}.meter(begun)} // the rate protects only the cluster
	return r.each(ctx, len(files), func(ctx context.Context, n int) error {
		return v.verifyRows(ctx, full.folder, full.Rows[files[n]], full, files[n])
	})
}

// survey finds the parts that an earlier run has completed, and requires that it has written every row.
func (r *restoration) survey(ctx context.Context) error {
	m := r.meter(r.progress("comparing"))
	r.loaded, r.begunEtcd = make(map[int]rowfile.Summary), make(map[uint32]bool)
	var mu sync.Mutex
	return r.each(ctx, len(r.parts), func(ctx context.Context, n int) error {
		t := r.targets[r.parts[n]]
		if empty, err := r.cluster.AreEmpty(ctx, t.areas.Clip(t.Range)); empty || err != nil {
			return err
		}
		found, err := r.inspect(ctx, r.parts[n], m)
		if err == nil && found.foreign > 0 {
			return errDisturbed
		}
		mu.Lock()
		defer mu.Unlock()
		if t.etcd {
			r.begunEtcd[t.areas[0].ID] = true
		}
		if found.missing+found.expiring == 0 {
			r.loaded[r.parts[n]] = found.Summary
		}
		return err
	})
}

// check compares all parts with the cluster.
func (r *restoration) check(ctx context.Context) (Restored, error) {
	m, result := r.meter(r.progress("checking")), Restored{Backup: r.backup.Info, Keyspaces: r.keyspaces()}
	var mu sync.Mutex
	err := r.each(ctx, len(r.parts), func(ctx context.Context, n int) error {
		found, err := r.inspect(ctx, r.parts[n], m)
		if err == nil && found.foreign+found.missing > 0 {
			err = problem.NotMet(elsewhere+", where no other client writes", "the cluster differs from %s: %d rows are missing, and %d are foreign or changed",
				r.backup.nameOf(r.parts[n]), found.missing, found.foreign)
		}
		mu.Lock()
		defer mu.Unlock()
		result.Keys, result.Bytes, result.Expired = result.Keys+found.Keys, result.Bytes+found.Bytes, result.Expired+found.expired
		return err
	})
	return result, err
}

// inspect compares a part with the cluster. If the checksums differ, it reads the part's file,
// because rows may only have expired, or lack the selected prefix.
func (r *restoration) inspect(ctx context.Context, i int, m *meter) (finding, error) {
	t := r.targets[i]
	if r.hasMatched(i) {
		return r.compare(ctx, t.section, r.neededRows(ctx, i), r.neededRows(ctx, i)) // only to count the rows
	}
	if r.allUnneeded(i) {
		if empty, err := r.cluster.AreEmpty(ctx, t.areas.Clip(t.Range)); empty || err != nil {
			return finding{}, err
		}
	}

	if r.NoExpiry || r.backup.merged != nil && r.backup.merged[i].changes != nil { // it has no checksum
		found, err := r.compare(ctx, t.section, r.selectedRows(ctx, i), r.restoredRows(ctx, i))
		return found, cmp.Or(err, m.pace(ctx, found.Keys, found.Bytes))
	}
	var sum rowfile.Summer
	read := tally{meter: m}
	for row, err := range r.restoredRows(ctx, i) {
		if err == nil {
			err = read.count(ctx, row)
		}
		if err != nil {
			return finding{}, err
		}
		sum.Add(row)
	}
	if err := read.flush(ctx); err != nil || sum.Summary == r.backup.Parts[i].Summary {
		return finding{Summary: sum.Summary}, err
	}
	return r.compare(ctx, t.section, r.selectedRows(ctx, i), r.restoredRows(ctx, i))
}

// restoredRows returns the cluster's rows in the range of a part, with the backup's prefix. A row is
// valid until the next one.
func (r *restoration) restoredRows(ctx context.Context, i int) iter.Seq2[bulk.Row, error] {
	return func(yield func(bulk.Row, error) bool) {
		var key []byte
		t := r.targets[i]
		for _, a := range t.areas.Clip(t.Range) {
			for row, err := range r.cluster.Keys(a.Transactional).Rows(ctx, 0, a.Start, a.End) {
				if err == nil {
					key = t.back(key[:0], row.Key)
					row.Key = key
					if t.isPlaceholder(row) {
						continue
					}
				}
				if !yield(row, err) || err != nil {
					return
				}
			}
		}
	}
}

// compare merges the rows of the backup with those of the cluster.
func (r *restoration) compare(ctx context.Context, s *section, wanted, present rowSeq) (f finding, _ error) {
	var deadlines []int64 // of absent rows
	for m, err := range bulk.Join(present, wanted, bulk.CompareKeys) {
		switch row, want := m.Left, m.Right; {
		case err != nil:
			return f, err
		case row != nil:
			f.Keys, f.Bytes = f.Keys+1, f.Bytes+uint64(row.Size())
			if want == nil || !equal(*row, *want) {
				f.foreign++
			}
		case r.unneeded(s, want.Key):
		case r.expired(*want):
			f.expired++
		case want.Deadline != 0:
			deadlines = append(deadlines, want.Deadline)
		case r.mayHaveExpired(*want):
			f.expired++
			f.expiring++
		default:
			f.missing++
		}
	}
	if len(deadlines) == 0 {
		return f, nil
	}

	now, err := r.cluster.Now(ctx)
	f.addAbsent(deadlines, now.Time())
	return f, err
}

// addAbsent counts absent rows by their deadlines, given the time of a timestamp from after the read.
// A store deletes a key only when a timestamp has passed its deadline, so this needs no margin.
func (f *finding) addAbsent(deadlines []int64, now time.Time) {
	for _, deadline := range deadlines {
		if deadline > now.UnixMilli() {
			f.missing++
		} else {
			f.expired++
			f.expiring++
		}
	}
}

// equal allows for stores of earlier releases, which count a raw time to live from the moment of the
// write. Deadlines are exact.
func equal(a, b bulk.Row) bool {
	apart := max(a.Expires, b.Expires) - min(a.Expires, b.Expires)
	sameExpiry := a.Deadline == b.Deadline && apart <= int64(clockMargin.Seconds())
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && sameExpiry
}
