package pebbledb

import (
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// dropTurn is about how long dropDeleted blocks writers at a time.
const dropTurn = 200 * time.Millisecond

// releaseWait is how long awaitRelease waits for the readers of unused files.
const releaseWait = 2 * time.Second

// dropDeleted removes the tables in whose range no row is left, and with them the value files that
// only they refer to. It writes no table, so it works when no compaction fits on the disk. It
// returns the number of tables.
func (e *Engine) dropDeleted(ctx context.Context) (dropped int, err error) {
	ls, err := e.levels(ctx)
	if err != nil {
		return 0, err
	}
	var spans []span
	for _, t := range slices.Concat(ls...) {
		if empty, err := e.empty(ctx, t.span); err != nil {
			return 0, err
		} else if empty {
			spans = append(spans, t.span)
		}
	}
	for len(spans) > 0 {
		var n int
		if spans, n, err = e.dropSome(ctx, spans); err != nil {
			return dropped, err
		}
		dropped += n
	}
	return dropped, e.awaitRelease(ctx) // pebble may have dropped tables too
}

// awaitRelease waits until the unused files are removed. It cancels the paused compactions, which
// hold them. An iterator may hold them too, so it waits for releaseWait at most.
func (e *Engine) awaitRelease(ctx context.Context) error {
	began := time.Now()
	err := e.until(ctx, "release files", func() (bool, error) {
		e.room.cancelWaiting()
		m := e.db.Metrics()
		return m.Table.ZombieCount == 0 && m.BlobFiles.ZombieCount == 0 || time.Since(began) > releaseWait, nil
	})
	if err != nil {
		return err
	}
	return e.awaitRemovals(ctx)
}

// dropSome cuts the first spans out of the tables, and returns the others. A cut is durable at once
// and affects open snapshots. So it needs a span that is empty now, after a crash, and in every
// snapshot.
func (e *Engine) dropSome(ctx context.Context, spans []span) (rest []span, dropped int, err error) {
	if err := e.flushBeside(ctx); err != nil { // so that little is left to flush while writers wait
		return nil, 0, err
	}
	e.writing.Lock()
	defer e.writing.Unlock()
	e.flushBrake.Observe(e.last.Load(), 0)
	if err := e.flushBeside(ctx); err != nil {
		return nil, 0, err
	}
	ls, err := e.levels(ctx)
	if err != nil {
		return nil, 0, err
	}
	began := time.Now()
	for i, s := range spans {
		if i > 0 && time.Since(began) > dropTurn {
			return spans[i:], dropped, nil
		}
		newest, shown := newestOf(ls.within(s)), false
		err := e.until(ctx, "wait for snapshots", func() (bool, error) {
			e.views.retire()
			open := e.db.Metrics().Snapshots
			shown = open.Count > 0 && open.EarliestSeqNum <= newest
			return !shown || time.Since(began) > dropTurn, nil
		})
		if err != nil || shown {
			return nil, dropped, err // writers must not wait for a long snapshot again
		}
		if empty, err := e.empty(ctx, s); err != nil {
			return nil, dropped, err
		} else if !empty {
			continue
		}
		err = e.use(ctx, "drop a table", func() error { return e.db.Excise(ctx, pebble.KeyRange{Start: s.lower, End: s.upper}) })
		if err != nil {
			return nil, dropped, err
		}
		dropped++
	}
	return nil, dropped, nil
}

// empty reports whether s holds no row. A span with a damaged block is not empty.
func (e *Engine) empty(ctx context.Context, s span) (empty bool, err error) {
	err = e.use(ctx, "read a range", func() error {
		it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: s.lower, UpperBound: s.upper})
		if err != nil {
			return err
		}
		empty = !it.First()
		if err = it.Close(); pebble.IsCorruptionError(err) {
			empty, err = false, nil
		}
		return err
	})
	return empty, err
}
