package backup

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/overlay"
)

// A follower may be paused at any point, and continue after another follower or a promotion has taken
// over. Its writes need no help from the stores to be harmless:
//
//  1. A batch gets its start timestamp, then asks the scheduler whether its follower is still in
//     charge, and only then commits. So a late batch has started before the takeover.
//  2. The successor first finishes the same step. The late batch has only values of that step's end.
//  3. If the batch arrives before the successor has written a key, it writes what the successor wants.
//     If it arrives after any newer write of the key, it conflicts with that write.
//
// A load may give up an open step, so that 2 does not hold. It first waits for batchTimeout to pass.

// batchTimeout limits one attempt to write a batch.
var batchTimeout = 15 * time.Second

// standbyWriter writes the keys of one step.
type standbyWriter struct {
	*standbyJob
	own      *keyspace.Catalog
	inFlight *semaphore.Weighted // of batches
	meter    *meter
}

// copiedArea is an area of the standby, with the move of keys from the source's prefix to its own.
type copiedArea struct {
	area.Area
	move
	source keyspace.Range // the same keys at the source
	unused bool           // the source lacks the keyspace
}

type rowSeq = iter.Seq2[bulk.Row, error]

func noRows(func(bulk.Row, error) bool) {}

func newStandbyWriter(f *standbyJob, own *keyspace.Catalog) *standbyWriter {
	return &standbyWriter{standbyJob: f, own: own, inFlight: semaphore.NewWeighted(int64(batchesPerFile * f.parallel()))}
}

// areas returns the standby's transactional areas.
func (w *standbyWriter) areas() (all []copiedArea) {
	sourceIDs := make(map[uint32]uint32)
	for sourceID, id := range w.own.Standby.Source.Keyspaces {
		sourceIDs[id] = sourceID
	}

	for _, a := range area.OfCluster(w.own, true) {
		switch id, known := sourceIDs[a.ID]; {
		case !a.Transactional:
		case a.V2:
			all = append(all, copiedArea{a, move{keyspace.Txn.Prefix(id), a.Start}, keyspace.PrefixRange(keyspace.Txn.Prefix(id)), !known})
		default:
			all = append(all, copiedArea{Area: a, source: a.Range})
		}
	}
	return all
}

// update writes the changes of some layers.
func (w *standbyWriter) update(ctx context.Context, changes *overlay.Overlay) error {
	w.meter = Options{Rate: w.Rate}.meter(Progress{})
	areas := slices.DeleteFunc(w.areas(), func(a copiedArea) bool { return a.unused })
	return w.each(ctx, len(areas), func(ctx context.Context, i int) error {
		a := areas[i]

		// The deletion of a range has no start timestamp, so it would not be harmless if it came late.
		for _, keys := range changes.Resets(a.source) {
			if err := w.write(ctx, a, w.differences(ctx, a, keys, changes.Apply(ctx, keys, noRows))); err != nil {
				return err
			}
		}
		return w.write(ctx, a, changes.Changes(ctx, a.source))
	})
}

// load gives all keys the values of a full backup and its changes. It writes only those that differ.
func (w *standbyWriter) load(ctx context.Context, merged *reader) error {
	// Each piece has the rows of at most one part, and the pieces cover all areas.
	type piece struct {
		area copiedArea
		keys keyspace.Range // at the source
	}
	var pieces []piece
	var splits [][]byte
	begun := Progress{Step: "loading"}
	for _, a := range w.areas() {
		rest, size := a.source, uint64(0)
		for _, i := range merged.partsIn(area.Area{Range: a.source}) {
			if from := merged.Parts[i].From; bytes.Compare(from, rest.Start) > 0 {
				pieces = append(pieces, piece{a, keyspace.Range{Start: rest.Start, End: from}})
				rest.Start = from
			}
			if size >= regionBytes {
				splits, size = append(splits, a.forth(nil, rest.Start)), 0
			}
			size += merged.Parts[i].Bytes
			begun.TotalBytes += merged.Parts[i].Bytes
		}
		pieces = append(pieces, piece{a, rest})
	}
	if err := w.cluster.Split(ctx, splits); err != nil {
		return err
	}

	w.meter = w.Options.meter(begun)
	return w.each(ctx, len(pieces), func(ctx context.Context, i int) error {
		p, wanted := pieces[i], rowSeq(noRows)
		if !p.area.unused {
			wanted = merged.rowsIn(ctx, p.keys)
		}
		return w.write(ctx, p.area, w.differences(ctx, p.area, p.keys, wanted))
	})
}

// rowsIn returns the rows of a range. A row is valid until the next one. An error is the last element.
func (r *reader) rowsIn(ctx context.Context, keys keyspace.Range) rowSeq {
	return func(yield func(bulk.Row, error) bool) {
		for _, i := range r.partsIn(area.Area{Range: keys}) {
			for row, err := range r.load(ctx, i) {
				if (err != nil || keys.Contains(row.Key)) && !yield(row, err) || err != nil {
					return
				}
			}
		}
	}
}

// differences returns the changes after which a range of the standby has exactly some rows. All keys
// have the source's prefix. A change is valid until the next one.
func (w *standbyWriter) differences(ctx context.Context, a copiedArea, keys keyspace.Range, wanted rowSeq) iter.Seq2[overlay.Change, error] {
	end := a.End
	if !bytes.Equal(keys.End, a.source.End) {
		end = a.forth(nil, keys.End)
	}

	present := func(yield func(bulk.Row, error) bool) {
		var key []byte
		for row, err := range w.cluster.Rows(ctx, 0, a.forth(nil, keys.Start), end) {
			if err == nil {
				key = a.back(key[:0], row.Key)
				row.Key = key
			}
			if !yield(row, err) {
				return
			}
		}
	}

	return func(yield func(overlay.Change, error) bool) {
		for m, err := range bulk.Join(wanted, present, bulk.CompareKeys) {
			var change overlay.Change
			switch want, row := m.Left, m.Right; {
			case err != nil:
			case want == nil:
				change.Key, change.Deleted = row.Key, true
			case row != nil && equal(*row, *want):
				w.meter.add(1, uint64(want.Size()))
				continue
			default:
				change.Row = *want
			}
			if !yield(change, err) {
				return
			}
		}
	}
}

// write writes sorted changes of one area, whose keys have the source's prefix.
func (w *standbyWriter) write(ctx context.Context, a copiedArea, changes iter.Seq2[overlay.Change, error]) error {
	group, ctx := errgroup.WithContext(extpb.WithKeyspace(ctx, a.ID))
	var batch []overlay.Change
	var size int
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		if err := w.meter.pace(ctx, uint64(len(batch)), uint64(size)); err != nil {
			return err
		}
		if err := w.inFlight.Acquire(ctx, 1); err != nil {
			return err
		}

		full := batch
		batch, size = nil, 0
		group.Go(func() error {
			defer w.inFlight.Release(1)
			return bulk.Retry(ctx, func() error { return w.commit(ctx, full) })
		})
		return nil
	}

	group.Go(func() error {
		for c, err := range changes {
			if err == nil && (len(batch) == bulk.BatchRows || size+c.Size() > bulk.BatchBytes) {
				err = flush()
			}
			if err != nil {
				return err
			}
			c.Key, c.Value = a.forth(nil, c.Key), bytes.Clone(c.Value)
			batch, size = append(batch, c), size+c.Size()
		}
		return flush()
	})
	return group.Wait()
}

// commit keeps a deadline that has passed, because the source may have renewed the key in a later layer.
func (w *standbyWriter) commit(ctx context.Context, batch []overlay.Change) error {
	attempt, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()

	err := w.cluster.KV.Update(attempt, func(tx *client.Tx) (err error) {
		for _, c := range batch {
			if c.Deleted {
				err = tx.Delete(c.Key)
			} else {
				err = tx.PutUntil(c.Key, c.Value, c.Expiry())
			}
			if err != nil {
				return err
			}
		}
		return w.confirm(attempt)
	})
	if err != nil && ctx.Err() == nil && (attempt.Err() != nil || errors.Is(err, client.ErrTooOld)) {
		return &client.Unavailable{Op: "write", Cause: err}
	}
	return err
}
