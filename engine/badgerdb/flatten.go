package badgerdb

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
)

// A tombstone frees the space of its row only when compactions have carried it down to the last
// level, and Badger compacts only levels that have grown too large. Its Flatten compacts the
// uppermost level again and again, until one is left. Reads and writes go on meanwhile.

var (
	errFlushWaits = errors.New("a flush waits")
	errOutrun     = errors.New("engine: writes arrive too fast for a compaction of all tables; try again when there are fewer")
)

// flatten carries the tombstones of all batches so far down to the last level, and returns the
// sequence number up to which they have been dropped. It gives up with errOutrun once writers have
// added more than mostTables tables, because Flatten carries each of them through all levels.
func (e *Engine) flatten(ctx context.Context, mostTables int) (seq uint64, err error) {
	if err := e.steer(ctx); err != nil {
		return 0, err
	}
	defer e.endSteering()
	if err := e.anchor(); err != nil {
		return 0, err
	}
	// Without room, each attempt would only add a table to level 0.
	if err := e.mustFitCompaction(e.level0Input(e.db.Tables())); err != nil {
		return 0, err
	}
	e.discardHidden()
	if err := e.awaitCompactions(); err != nil { // they may have begun under an older view
		return 0, err
	}
	staleErr := e.touchStale()
	if staleErr != nil && !errors.As(staleErr, new(*engine.NoRoom)) {
		return 0, staleErr
	}
	if seq, err = e.writeMemtables(ctx); err != nil {
		return 0, err
	}
	floor := e.discardHidden()

	level0 := 0 // compactions of it
	err = e.flattenWhile(func() (bool, error) {
		tables := e.db.Tables()
		if len(tables) == 0 {
			return false, nil
		}
		lastLevel := tables[len(tables)-1].Level
		unfinished := func(t badger.TableInfo) bool {
			return t.Level == 0 && level0 == 0 || t.Level > 0 && t.Level < lastLevel && t.StaleDataSize > 0
		}
		if !slices.ContainsFunc(tables, unfinished) {
			return false, nil
		}
		if tables[0].Level == 0 {
			level0++
		}
		switch {
		case e.flushing.Load() > 0:
			return false, errFlushWaits
		case level0 > 1+mostTables:
			return false, errOutrun
		}
		return true, cmp.Or(ctx.Err(), e.stopped(), e.mustFitCompaction(e.nextInput(tables)))
	})
	return min(seq, floor), cmp.Or(err, staleErr)
}

// discardHidden lets compactions drop all that no view shows, and returns the oldest view. Writes
// do the same, but a view may have been closed since the last one.
func (e *Engine) discardHidden() (floor uint64) {
	e.writing.Lock()
	defer e.writing.Unlock()
	floor = e.floor()
	e.discardUpTo(floor)
	return floor
}

// mustFitCompaction returns *engine.NoRoom unless a compaction can copy all of its input without
// waiting for room (awaitRoom).
func (e *Engine) mustFitCompaction(input []badger.TableInfo) error {
	return e.mustFit(sizeOf(input) + e.opts.MemtableBytes)
}

// anchor lets the compactions in a directory of an earlier release drop versions.
// REQUIRES: steering is held.
func (e *Engine) anchor() error {
	if e.anchored.Load() {
		return nil
	}
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := cmp.Or(e.stopped(), e.mustFitCompaction(e.level0Input(e.db.Tables()))); err != nil {
		return err
	}
	if err := e.flush(); err != nil {
		return e.fail(errors.Wrap(cause(err), "flush"))
	}
	return nil
}

// touchStale makes Flatten rewrite the tables of the last level that hold tombstones, which an
// open view has kept from being dropped. For each it writes an entry that hides nothing.
func (e *Engine) touchStale() (err error) {
	tables := e.db.Tables()
	var stale [][]byte
	for _, t := range tables {
		if t.Level == tables[len(tables)-1].Level && t.StaleDataSize > 0 {
			stale = append(stale, bytes.Clone(y.ParseKey(t.Left)))
		}
	}
	if len(stale) == 0 {
		return nil
	}
	// These entries and the anchor may share a table, which then overlaps all that lies between.
	first := slices.MinFunc(stale, bytes.Compare)
	before := func(t badger.TableInfo) bool { return bytes.Compare(y.ParseKey(t.Right), first) < 0 }
	if err := e.mustFitCompaction(slices.DeleteFunc(tables, before)); err != nil {
		return err
	}

	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.stopped(); err != nil {
		return err
	}
	defer notePanic(&err)
	oldest := e.db.NewTransactionAt(fillVersion, false)
	for _, key := range stale {
		_, err := oldest.Get(key)
		for ; err == nil; _, err = oldest.Get(key) { // the entry would replace a row of its own version
			key = append(key, 0)
		}
		if err == badger.ErrKeyNotFound {
			_, err = e.writeOwn(fillVersion, nil, &badger.Entry{Key: key, ExpiresAt: 1})
		}
		if err != nil {
			return e.fail(errors.Wrap(cause(err), "mark a table for compaction"))
		}
	}
	// A memtable is known to have become a table only by the batches in it.
	_, err = e.write(&engine.Batch{})
	return err
}

// level0Input returns the tables that a compaction out of level 0 may read. Its output goes to the
// first level that has tables, or to an empty level above it if that one is large.
func (e *Engine) level0Input(tables []badger.TableInfo) []badger.TableInfo {
	level0 := firstLevel(tables, 0)
	if len(level0) == len(tables) {
		return level0
	}
	next := firstLevel(tables[len(level0):], tables[len(level0)].Level)
	if len(level0)+len(next) == len(tables) && sizeOf(next) > 2*e.opts.baseLevelSize() {
		return level0
	}
	return slices.Concat(level0, next)
}

// nextInput returns the tables that the next compaction of Flatten may read.
func (e *Engine) nextInput(tables []badger.TableInfo) []badger.TableInfo {
	level := tables[0].Level
	if level == 0 {
		return e.level0Input(tables)
	}
	top := firstLevel(tables, level)
	oldest := slices.MinFunc(top, func(a, b badger.TableInfo) int { return cmp.Compare(a.MaxVersion, b.MaxVersion) })
	var largest []badger.TableInfo
	for _, t := range top {
		if t.MaxVersion > oldest.MaxVersion { // Badger takes any of the oldest
			continue
		}
		input, from, to := []badger.TableInfo{t}, y.ParseKey(t.Left), base.NextKey(y.ParseKey(t.Right))
		for _, below := range firstLevel(tables[len(top):], level+1) {
			if overlaps(below, from, to) {
				input = append(input, below)
			}
		}
		if sizeOf(input) > sizeOf(largest) {
			largest = input
		}
	}
	return largest
}

// firstLevel returns the tables at the beginning of a list, which is ordered by level, that are on
// the given level.
func firstLevel(tables []badger.TableInfo, level int) []badger.TableInfo {
	n := 0
	for n < len(tables) && tables[n].Level == level {
		n++
	}
	return tables[:n]
}

func sizeOf(tables []badger.TableInfo) (bytes int64) {
	for _, t := range tables {
		bytes += int64(t.OnDiskSize)
	}
	return bytes
}

// flattenEnd is the panic that ends Flatten. Badger offers no other way to stop it, and it restarts
// the compactors in a deferred call.
type flattenEnd struct{ err error }

// flattenWhile waits for the compactions under way, and then runs Flatten for as long as proceed,
// which is called before each of its compactions, returns true and no error.
// REQUIRES: steering is held.
func (e *Engine) flattenWhile(proceed func() (bool, error)) (err error) {
	// A compaction that waits for disk space cannot be ended, and Flatten would wait with it.
	for began := time.Now(); e.starved.Load() > 0; {
		if time.Since(began) > 2*roomInterval {
			return e.noRoom()
		}
		if err := e.rest(watchInterval); err != nil {
			return err
		}
	}
	e.reclaimer.proceed = proceed
	e.reclaimer.active.Store(true)
	defer e.reclaimer.active.Store(false)
	defer func() {
		r := recover()
		if end, ok := r.(flattenEnd); ok {
			err = end.err
		} else if r != nil {
			panic(r)
		}
	}()
	if err := e.db.Flatten(1); err != nil {
		return e.fail(errors.Wrap(cause(err), "compact"))
	}
	return nil
}

// awaitCompactions waits for the compactions under way. The next ones begin 50 ms later at the earliest.
// REQUIRES: steering is held.
func (e *Engine) awaitCompactions() error {
	return e.flattenWhile(func() (bool, error) { return false, nil })
}

func (e *Engine) onFlatten() {
	if more, err := e.reclaimer.proceed(); !more || err != nil {
		panic(flattenEnd{err})
	}
}

// steer waits until nobody else uses DropPrefix or Flatten.
func (e *Engine) steer(ctx context.Context) error {
	select {
	case e.steering <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-e.stop:
	case <-e.failed:
	}
	return e.refusal()
}

func (e *Engine) endSteering() { <-e.steering }
