package badgerdb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/engine"
)

// reclaimer gives back the space that deleted rows take in the tables. It has two means: it
// flattens the tree (flatten.go), which may rewrite every table, and it drops tables that hold
// nothing else (drop.go), which blocks the engine for a moment.
type reclaimer struct {
	crossed chan []byte // a stored key in a long run of deleted rows

	running  sync.Mutex // held during a round, and guards the next three fields
	settled  deletedAt  // as of the previous round
	wasTight bool       // likewise
	searched int64      // the estimate of deleted bytes when a search last found too few dead tables

	proceed  func() (bool, error) // under Engine.steering; see flattenWhile
	active   atomic.Bool          // Flatten runs
	dropping atomic.Bool          // tables are about to be dropped
}

// deletedAt is the estimate of deleted bytes as of a sequence number.
type deletedAt struct {
	seq   uint64
	bytes int64
}

const (
	// flattenSpeed is a low estimate of the bytes that Flatten rewrites in a second.
	flattenSpeed = 50 << 20

	// reclaimRest is how much longer the reclaimer rests than it works, while writers are busy.
	reclaimRest = 10

	// retryIntervals is for how many intervals it rests after it had to give up.
	retryIntervals = 15

	// mostNewTables is how many tables writers may add while Compact flattens the tree.
	mostNewTables = 16
)

// noteCrossed reports that an iteration has passed many deleted rows, up to a stored key.
func (r *reclaimer) noteCrossed(key []byte) {
	if cf := engine.CF(key[0]); cf == engine.Lock || cf == engine.Local {
		return // their rows are written again so soon that no range stays empty
	}
	select {
	case r.crossed <- bytes.Clone(key):
	default:
	}
}

// reclaim runs until the engine stops.
func (e *Engine) reclaim() {
	timer := time.NewTimer(e.opts.interval)
	defer timer.Stop()
	for told := false; ; {
		select {
		case <-e.stop:
			return
		case <-e.failed:
			return
		case key := <-e.reclaimer.crossed:
			began := time.Now()
			_, _, _ = e.learnRun(engine.CF(key[0]), key[1:], key[1:]) // reads of the rows report errors
			_ = e.rest(min(time.Since(began), e.opts.interval))
		case <-timer.C:
			began := time.Now()
			err := e.reclaimDue()
			pause := e.opts.interval
			if err != nil && err != errFlushWaits {
				pause *= retryIntervals
			}
			if !e.isQuiet() || errors.As(err, new(*engine.Corrupt)) {
				pause = max(pause, reclaimRest*time.Since(began))
			}
			timer.Reset(pause)
			stuck := errors.As(err, new(*engine.NoRoom)) || errors.As(err, new(*engine.Corrupt))
			if stuck && !told {
				e.opts.Logger.Warn("the space of deleted rows cannot be reclaimed for now", "dir", e.dir, "err", err)
			}
			told = stuck
		}
	}
}

// reclaimDue does what is worth its cost. Under heavy load that is little, but Badger's own
// compactions then carry the tombstones down.
func (e *Engine) reclaimDue() error {
	r := &e.reclaimer
	r.running.Lock()
	defer r.running.Unlock()
	if e.floor() < r.settled.seq {
		return nil // an open view still shows the rows
	}
	now := e.deletedNow()
	deleted := min(r.settled.bytes, now.bytes)
	r.settled, r.searched = now, min(r.searched, deleted)

	// Nothing is done for less than least bytes, and the tree is flattened when one in share
	// bytes is deleted.
	least, share, tight := e.opts.MemtableBytes/2, int64(3), e.pressure.tight.Load()
	if tight {
		least, share = e.opts.MemtableBytes/8, 16
	}
	if deleted < least {
		return nil
	}
	tables := e.db.Tables()
	size := sizeOf(tables)
	takes := time.Duration(float64(size+e.opts.MemtableBytes) / flattenSpeed * float64(time.Second))
	flattens := deleted*share >= size && e.pressure.writesAtMost(e.memtable.size, takes)
	var err error
	if tight != r.wasTight {
		r.searched, r.wasTight = 0, tight
	}
	if (tight || !flattens) && deleted-r.searched >= least {
		// Requests wait while a drop compacts level 0. Unless the disk is tight, it must free
		// more than it rewrites, and with busy writers a tenth of all tables.
		worth, quiet := least, e.isQuiet()
		if !tight {
			worth = max(worth, sizeOf(e.level0Input(tables)))
		}
		if !tight && !quiet {
			worth = max(worth, size/10)
		}
		var found int64
		if found, err = e.dropTables(context.Background(), worth); err == nil && found < worth && (found < least || quiet) {
			r.searched = deleted
		}
	}
	if flattens && !errors.As(err, new(*engine.Corrupt)) {
		err = e.flattenTables(context.Background(), 2, deleted)
	}
	r.settled = e.deletedNow()
	return err
}

func (e *Engine) deletedNow() deletedAt {
	bytes := e.deleted.bytes.Load() // first, so that the sequence number covers every batch in it
	return deletedAt{seq: max(e.last.Load(), e.deleted.seq.Load()), bytes: bytes}
}

// dropTables drops the tables without a live row, if they have at least worth bytes. It returns
// how many they have.
func (e *Engine) dropTables(ctx context.Context, worth int64) (found int64, err error) {
	prefixes, found, err := e.deadPrefixes()
	if err != nil || found < worth {
		return found, err
	}
	defer e.logReclaimed("dropped tables of deleted rows")()
	return found, e.dropDead(ctx, prefixes)
}

// flattenTables flattens the tree. unseen is the part of the deleted bytes that no view shows.
func (e *Engine) flattenTables(ctx context.Context, mostTables int, unseen int64) error {
	defer e.logReclaimed("compacted tables with deleted rows")()
	began, before := e.deletedNow(), sizeOf(e.db.Tables())
	seq, err := e.flatten(ctx, mostTables)
	if err != nil {
		// Half of what was freed, so that the rest is not forgotten if the estimate is low.
		e.deleted.forget((before - sizeOf(e.db.Tables())) / 2)
		return err
	}
	if seq >= began.seq {
		unseen = began.bytes
	}
	e.deleted.forget(unseen)
	e.writing.Lock()
	defer e.writing.Unlock()
	e.emptied.prune(seq)
	return nil
}

// logReclaimed returns a function that logs how far the tables have shrunk since the call.
func (e *Engine) logReclaimed(message string) func() {
	began, before := time.Now(), sizeOf(e.db.Tables())
	return func() {
		if after := sizeOf(e.db.Tables()); after < before {
			e.opts.Logger.Info(message, "dir", e.dir, "bytes_before", before, "bytes_after", after, "took", time.Since(began))
		}
	}
}

// Compact implements engine.Engine.
func (e *Engine) Compact(ctx context.Context) error {
	if e.opts.ReadOnly {
		return engine.ErrReadOnly
	}
	done := make(chan error, 1)
	e.mu.Lock()
	refused := e.refused
	if refused == nil { // so Close does not wait for the goroutines yet
		e.watched.Go(func() { done <- e.compact(ctx) })
	}
	e.mu.Unlock()
	if refused != nil {
		return refused
	}
	select {
	case err := <-done:
		return cmp.Or(e.refusal(), err)
	case <-ctx.Done():
		return ctx.Err()
	case <-e.failed:
		return e.failure
	}
}

func (e *Engine) compact(ctx context.Context) error {
	e.reclaimer.running.Lock()
	defer e.reclaimer.running.Unlock()
	if err := ctx.Err(); err != nil || e.last.Load() == 0 {
		return err
	}
	// Each step may free the room that the next one needs. If tables cannot be dropped for lack
	// of room, the last step finds that out too.
	valuesErr := e.collectAll(ctx)
	if _, err := e.dropTables(ctx, 1); err != nil && !errors.As(err, new(*engine.NoRoom)) {
		return err
	}
	err := errFlushWaits
	for err == errFlushWaits {
		err = e.flattenTables(ctx, mostNewTables, 0)
	}
	if errors.As(valuesErr, new(*engine.NoRoom)) {
		valuesErr = e.collectAll(ctx)
	}
	return cmp.Or(err, valuesErr)
}
