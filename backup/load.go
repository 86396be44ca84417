package backup

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// move replaces the prefix of a backup's keys with that of the restored keys.
type move struct{ from, to []byte }

// forth appends the restored form of a backup's key to b.
func (m move) forth(b, key []byte) []byte { return append(append(b, m.to...), key[len(m.from):]...) }

// back reverses forth.
func (m move) back(b, key []byte) []byte { return append(append(b, m.from...), key[len(m.to):]...) }

// selectedRows returns the rows of a part that have the selected prefix. It applies NoExpiry.
func (r *restoration) selectedRows(ctx context.Context, i int) iter.Seq2[bulk.Row, error] {
	return func(yield func(bulk.Row, error) bool) {
		t := r.targets[i]
		for row, err := range r.backup.load(ctx, i) {
			if r.NoExpiry {
				row.Expires, row.Deadline = 0, 0
			}
			if (err != nil || bytes.HasPrefix(row.Key, t.from) && !t.isPlaceholder(row)) && !yield(row, err) {
				return
			}
		}
	}
}

// neededRows is like selectedRows, without the rows that are left out.
func (r *restoration) neededRows(ctx context.Context, i int) iter.Seq2[bulk.Row, error] {
	return func(yield func(bulk.Row, error) bool) {
		if r.allUnneeded(i) {
			return
		}

		s := r.targets[i].section
		for row, err := range r.selectedRows(ctx, i) {
			if (err != nil || !r.unneeded(s, row.Key)) && !yield(row, err) {
				return
			}
		}
	}
}

// expired reports whether a row need not be written. This machine's clock must agree, because the
// cluster's timestamps may be far ahead of the clocks by which the stores let values expire.
func (r *restoration) expired(row bulk.Row) bool { return expiresWithin(row, min(r.skew, 0)) }

// mayHaveExpired reports whether a store may no longer have a raw row that was written.
func (r *restoration) mayHaveExpired(row bulk.Row) bool {
	return expiresWithin(row, r.skew+clockMargin)
}

func expiresWithin(row bulk.Row, d time.Duration) bool {
	return !row.Expiry().IsZero() && row.ExpiredBy(time.Now().Add(d))
}

// progress returns the beginning of a step that goes through all selected parts.
func (r *restoration) progress(step string) Progress {
	p := Progress{Step: step}
	for _, i := range r.parts {
		if !r.allUnneeded(i) {
			p.TotalBytes += r.backup.Parts[i].Bytes
		}
	}
	return p
}

// Each file has up to batchesPerFile batches in flight. A batch with a large value counts as several.
const batchesPerFile = 4

func (r *restoration) load(ctx context.Context) error {
	begun := r.progress("loading")
	for _, s := range r.loaded {
		begun.Keys, begun.Bytes = begun.Keys+s.Keys, begun.Bytes+s.Bytes
	}
	m := r.meter(begun)
	room := int64(batchesPerFile * r.parallel())
	inFlight := semaphore.NewWeighted(room)
	var roots etcdRoots
	err := r.each(ctx, len(r.parts), func(ctx context.Context, n int) error {
		i := r.parts[n]
		if _, done := r.loaded[i]; done || r.hasMatched(i) {
			return nil
		}
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error {
			return r.eachBatch(ctx, i, func(b batch) error {
				roots.withhold(&b)
				if len(b.rows) == 0 {
					return nil
				}

				weight := min(int64(1+b.bytes>>20), room)
				if err := m.limiter.Wait(ctx, b.bytes); err != nil {
					return err
				}
				if err := inFlight.Acquire(ctx, weight); err != nil {
					return err
				}
				group.Go(func() error {
					defer inFlight.Release(weight)
					defer m.add(uint64(len(b.rows)), uint64(b.bytes))
					return r.write(ctx, b)
				})
				return nil
			})
		})
		return group.Wait()
	})
	if err != nil {
		return err
	}

	for _, b := range roots.batches {
		if err := r.write(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// batch holds rows in their restored form.
type batch struct {
	section *section

	rows  []bulk.Row
	bytes int
	end   []byte // of its area, because a user's transaction must stay in one keyspace

	// keyspace is the id of the area's keyspace. After a drop, its prefix may belong to another one.
	keyspace uint32
}

func (b *batch) takes(key []byte, size int) bool {
	return len(b.rows) == 0 || len(b.rows) < bulk.BatchRows && b.bytes+size <= bulk.BatchBytes && area.Within(key, nil, b.end)
}

// eachBatch reads a part's file, and passes its rows to write, without those that have expired.
func (r *restoration) eachBatch(ctx context.Context, i int, write func(batch) error) error {
	t := r.targets[i]
	var b batch
	var memory []byte
	for row, err := range r.neededRows(ctx, i) {
		if err != nil {
			return err
		}
		if r.expired(row) {
			continue
		}
		size := row.Size() + len(t.to) - len(t.from)
		if memory = memory[len(memory):]; cap(memory) < size {
			memory = make([]byte, 0, max(size, 64<<10))
		}
		memory = append(t.forth(memory, row.Key), row.Value...)
		key := slices.Clip(memory[:size-len(row.Value)])
		if !b.takes(key, size) {
			if err := write(b); err != nil {
				return err
			}
			b = batch{rows: make([]bulk.Row, 0, len(b.rows))}
		}
		if len(b.rows) == 0 {
			a, _ := t.areas.Find(key)
			b.section, b.end, b.keyspace = t.section, a.End, a.ID
		}
		row.Key, row.Value = key, memory[len(key):]
		b.rows, b.bytes = append(b.rows, row), b.bytes+size
	}
	if len(b.rows) == 0 {
		return nil
	}
	return write(b)
}
