package badgerdb

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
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
	if err := e.touchStale(); err != nil {
		return 0, err
	}
	if seq, err = e.writeMemtables(ctx); err != nil {
		return 0, err
	}
	e.writing.Lock()
	floor := e.floor()
	e.discardUpTo(floor)
	e.writing.Unlock()

	defer e.reclaimer.fits.Store(false)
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
		err := cmp.Or(ctx.Err(), e.stopped(), e.mustFit(sizeOf(e.nextInput(tables))))
		e.reclaimer.fits.Store(err == nil)
		return true, err
	})
	return min(seq, floor), err
}

// anchor lets the compactions in a directory of an earlier release drop versions.
// REQUIRES: steering is held.
func (e *Engine) anchor() error {
	if e.anchored.Load() {
		return nil
	}
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := cmp.Or(e.stopped(), e.mustFit(sizeOf(e.level0Input(e.db.Tables()))+e.opts.MemtableBytes)); err != nil {
		return err
	}
	if err := e.flush(); err != nil {
		return e.fail(errors.Wrap(cause(err), "flush"))
	}
	return nil
}

// touchStale makes Flatten rewrite the tables of the last level that hold tombstones, which an
// open view has kept from being dropped. For each it writes an entry that hides nothing.
func (e *Engine) touchStale() error {
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.stopped(); err != nil {
		return err
	}
	tables, touched := e.db.Tables(), false
	first := e.db.NewTransactionAt(fillVersion, false)
	for _, t := range tables {
		if t.Level < tables[len(tables)-1].Level || t.StaleDataSize == 0 {
			continue
		}
		key := bytes.Clone(y.ParseKey(t.Left))
		for _, err := first.Get(key); err == nil; _, err = first.Get(key) { // a row of that very version
			key = append(key, 0)
		}
		if _, err := e.writeOwn(fillVersion, nil, &badger.Entry{Key: key, ExpiresAt: 1}); err != nil {
			return e.fail(errors.Wrap(cause(err), "mark a table for compaction"))
		}
		touched = true
	}
	if !touched {
		return nil
	}
	// A memtable is known to have become a table only by the batches in it.
	_, err := e.write(&engine.Batch{})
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
		input, from, to := []badger.TableInfo{t}, y.ParseKey(t.Left), append(bytes.Clone(y.ParseKey(t.Right)), 0)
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
