package badgerdb

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb/blob"
)

// collector reclaims the disk space of unreferenced values. It estimates how much of
// each value file is in use. When there is too much garbage, it scans all rows and
// rewrites the values in the emptiest files, which can then be removed.
//
// The more garbage is allowed, the emptier these files are. Per byte reclaimed, a file
// that is one fifth live costs a quarter as much as one that is half live.
//
// Badger's own value log is not used: its garbage collection writes old versions of
// rows again, above the tombstones of rows that were deleted since, and compactions
// that drop the tombstones bring those rows back (4.9.6).
type collector struct {
	usage     usage               // written under Engine.writing
	written   map[string]struct{} // likewise: the stored keys written during a step; nil: there is none
	leaving   leaving
	running   sync.Mutex   // held during a round
	budget    budget       // of the round under way
	notBefore time.Time    // of the next round, while the engine is quiet
	removed   atomic.Int64 // files
}

// leaving are files that no row points to as of a sequence number.
type leaving struct {
	files    []uint32
	since    uint64
	flushing bool // that batch is on its way to a table
}

const (
	collectInterval = 100 * time.Millisecond

	// collectIdle replaces collectInterval while a quiet engine has no full file of values.
	collectIdle = time.Second

	// collectRest is how much longer the collector rests than it works, within its budget.
	collectRest = 3

	// futileRest is the same after a round that has freed next to nothing.
	futileRest = 100

	// removeRest leaves the disk to others between two steps of removing a file.
	removeRest = 15 * time.Millisecond

	stepRows  = 2 << 10   // are looked at in one go
	moveRows  = 256       // are written again in one batch,
	moveBytes = 256 << 10 // or about so many bytes of values
)

var errStopped = errors.New("the engine stops")

// collect runs until the engine stops. A damaged table may hide rows, so no garbage can be
// identified until that table is gone. It fails only the reads that meet it.
func (e *Engine) collect() {
	for pause, told := collectInterval, false; e.rest(pause) == nil; {
		began := time.Now()
		err := e.collectDue()
		pause = collectInterval
		switch {
		case err == nil && e.isQuiet() && len(e.blobs.Full()) == 0:
			pause = collectIdle
		case err == nil:
		case e.refusal() != nil:
			return
		case errors.As(err, new(*engine.Corrupt)):
			if !told {
				e.opts.Logger.Error("the space of old values is not reclaimed while a table is damaged", "dir", e.dir, "err", err)
			}
			pause, told = max(pause, futileRest*time.Since(began)), true
		default:
			_ = e.fail(errors.Wrap(err, "reclaim the space of old values"))
			return
		}
	}
}

// collectDue runs a round. The sample may miss a few large
// values, which then look like garbage wherever they are moved. So a quiet engine rests for long
// after a round that has copied nearly all that it meant to free.
func (e *Engine) collectDue() error {
	e.collector.running.Lock()
	defer e.collector.running.Unlock()
	if err := e.removeFiles(); err != nil || len(e.collector.leaving.files) > 0 {
		return cmp.Or(err, e.flushLeaving())
	}
	began, before := time.Now(), e.blobs.Bytes()
	if began.Before(e.collector.notBefore) && e.isQuiet() {
		return nil
	}
	err := e.collectOnce(e.tolerance())
	if copied := e.blobs.Bytes() - before; copied > 0 && len(e.collector.leaving.files) > 0 && e.isQuiet() {
		full, leaving := e.blobs.Full(), int64(0)
		for _, number := range e.collector.leaving.files {
			leaving += full[number]
		}
		if copied > leaving/10*9 {
			e.collector.notBefore = time.Now().Add(futileRest * time.Since(began))
		}
	}
	return err
}

// learnUsage scans all rows, unless the sample is already representative.
func (e *Engine) learnUsage() error {
	u := &e.collector.usage
	e.writing.Lock()
	known := u.isKnown()
	if !known {
		u.begin(true)
	}
	e.writing.Unlock()
	if known {
		return nil
	}
	follows := func(key []byte, _ blob.Pointer) bool { return u.follows(key) }
	return e.eachApart(follows, math.MaxInt, func(rows []apartRow) error {
		e.writing.Lock()
		defer e.writing.Unlock()
		for _, row := range rows {
			if _, written := e.collector.written[string(row.key)]; !written {
				u.set(row.key, row.at)
			}
		}
		return nil
	})
}

// rest waits, unless the engine stops.
func (e *Engine) rest(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-e.stop:
	case <-e.failed:
	}
	return errStopped
}

// stopped returns errStopped once the engine is closed or has failed.
func (e *Engine) stopped() error {
	if e.refusal() != nil {
		return errStopped
	}
	return nil
}

// yield rests between two steps of a round.
func (e *Engine) yield(pause time.Duration) error {
	return e.rest(e.collector.budget.shorten(pause, e.blobs.Bytes()))
}

// mostRounds bounds collectAll. A round copies only what fits on the disk, and writers add garbage.
const mostRounds = 4

// collectAll removes all garbage that is worth its copying, and waits until the files are gone,
// unless an open view needs them.
func (e *Engine) collectAll(ctx context.Context) error {
	if e.blobs == nil {
		return nil
	}
	e.collector.running.Lock()
	defer e.collector.running.Unlock()
	for round := 0; ; round++ {
		if _, err := e.writeMemtables(ctx); err != nil {
			return err
		}
		if err := e.removeFiles(); err != nil {
			return e.fail(errors.Wrap(err, "reclaim the space of old values"))
		}
		if len(e.collector.leaving.files) > 0 || round == mostRounds {
			return nil
		}
		before := e.blobs.Bytes()
		if err := e.collectOnce(tolerance{least: max(1, before/16)}); err != nil {
			return e.failRead(errors.Wrap(err, "reclaim the space of old values"))
		}
		if len(e.collector.leaving.files) == 0 {
			return nil
		}
	}
}

// collectOnce moves the values out of the emptiest files.
// REQUIRES: the files of the previous round are removed.
func (e *Engine) collectOnce(t tolerance) error {
	if e.blobs.Bytes() < t.least {
		return nil
	}
	if err := e.learnUsage(); err != nil {
		return err
	}
	leave, err := e.emptiest(t)
	if err != nil {
		return err
	}
	if len(leave) == 0 {
		return nil
	}
	began := time.Now()
	if err := e.VerifyTables(); err != nil { // a damaged block hides the rows after it
		return err
	}
	if err := e.yield(collectRest * time.Since(began)); err != nil {
		return err
	}
	leaves := func(_ []byte, at blob.Pointer) bool { return slices.Contains(leave, at.File) }
	if err := e.eachApart(leaves, moveBytes, e.move); err != nil {
		return err
	}
	e.writing.Lock() // a batch under way may have deleted rows that the scan has skipped
	e.collector.leaving = leaving{files: leave, since: e.last.Load()}
	e.writing.Unlock()
	return e.flushLeaving()
}

// flushLeaving starts a flush. Otherwise the collected files would stay until later writes cause one.
func (e *Engine) flushLeaving() error {
	l := &e.collector.leaving
	if len(l.files) == 0 || l.flushing || e.stopped() != nil {
		return nil
	}
	_, err := e.startFlush()
	if l.flushing = err == nil; errors.As(err, new(*engine.NoRoom)) {
		return nil // the next round tries again
	}
	return err
}

// emptiest returns the value files to collect, if there is too much garbage.
func (e *Engine) emptiest(t tolerance) ([]uint32, error) {
	full, used := e.useOfFiles()
	garbage := e.blobs.Bytes()
	for _, bytes := range used {
		garbage -= bytes
	}
	if garbage < t.least {
		return nil, nil
	}
	if number, size := e.blobs.Newest(); size-used[number] >= max(t.least/2, size/4, 1) {
		if err := e.sealFile(); err != nil {
			return nil, err
		}
		full, used = e.useOfFiles()
	}
	free := e.freeBytes()
	e.collector.budget = t.budget(used, free)
	return emptiest(full, used, e.collector.budget.garbage, free), nil
}

// sealFile ends the newest value file, so that it can be collected.
func (e *Engine) sealFile() error {
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.stopped(); err != nil {
		return err
	}
	return e.blobs.Seal()
}

// useOfFiles returns the sizes of the full value files, and how much of each file is in
// use. Every row that points to a full file is visible to later reads.
func (e *Engine) useOfFiles() (full, used map[uint32]int64) {
	e.writing.Lock() // a batch under way may fill one, and go on in the next
	defer e.writing.Unlock()
	return e.blobs.Full(), e.collector.usage.files()
}

// emptiest selects the full files to collect. Once the garbage has reached most, it
// takes the emptiest files until two thirds of most are left, or the remaining files
// are over 80% live. The live values are rewritten first, and may use at most half of
// the free space.
func emptiest(full, used map[uint32]int64, most, free int64) (leave []uint32) {
	garbage := int64(0)
	for number, size := range full {
		garbage += size - used[number]
	}
	if garbage < most {
		return nil
	}
	use := func(number uint32) float64 { return float64(used[number]) / float64(full[number]) }
	byUse := func(a, b uint32) int { return cmp.Compare(use(a), use(b)) }
	room := free / 2
	for _, number := range slices.SortedFunc(maps.Keys(full), byUse) {
		room -= used[number]
		if garbage <= most/3*2 || use(number) > 0.8 || room < 0 {
			break
		}
		garbage -= full[number] - used[number]
		leave = append(leave, number)
	}
	return leave
}

// apartRow is a row with a separated value.
type apartRow struct {
	key []byte // as stored
	at  blob.Pointer
}

// eachApart calls do with all wanted rows that have separated values, in steps of up to
// about mostBytes of values, and pauses between steps. It may miss rows that are
// written meanwhile. Rows in collector.written are stale.
func (e *Engine) eachApart(wanted func(key []byte, at blob.Pointer) bool, mostBytes int, do func([]apartRow) error) error {
	for from := []byte{}; from != nil; {
		began := time.Now()
		e.noteWritten(map[string]struct{}{})
		var rows []apartRow
		var err error
		if rows, from, err = e.someApart(from, wanted, mostBytes); err == nil && len(rows) > 0 {
			err = do(rows)
		}
		e.noteWritten(nil)
		if err != nil {
			return err
		}
		if err := e.yield(collectRest * time.Since(began)); err != nil {
			return err
		}
	}
	return nil
}

// noteWritten makes writers record their keys in the set; nil stops that.
func (e *Engine) noteWritten(keys map[string]struct{}) {
	e.writing.Lock()
	defer e.writing.Unlock()
	e.collector.written = keys
}

// someApart scans for rows from a stored key on, and returns the key to resume at, or
// nil at the end. The rows fit one batch.
func (e *Engine) someApart(from []byte, wanted func(key []byte, at blob.Pointer) bool, mostBytes int) (rows []apartRow, next []byte, err error) {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if e.refusal() != nil {
		return nil, nil, errStopped
	}
	defer notePanic(&err)
	it := e.db.NewTransactionAt(e.last.Load(), false).NewIterator(badger.IteratorOptions{})
	defer it.Close()
	steps, bytes, keyBytes := 0, 0, 0
	for it.Seek(from); it.Valid(); it.Next() {
		item := it.Item()
		if steps++; steps > stepRows || len(rows) == moveRows || bytes >= mostBytes || int64(keyBytes) > e.db.MaxBatchSize()/2 {
			return rows, item.KeyCopy(nil), nil
		}
		if item.ValueSize() > envelopeBytes+blob.PointerBytes {
			continue
		}
		err := item.Value(func(stored []byte) error {
			kind, payload, err := openEnvelope(item.Key(), stored)
			if err != nil || kind != kindApart {
				return nil // a read of the row reports the damage
			}
			if at, ok := blob.ParsePointer(payload); ok && wanted(item.Key(), at) {
				rows = append(rows, apartRow{item.KeyCopy(nil), at})
				bytes, keyBytes = bytes+int(at.Bytes), keyBytes+len(item.Key())
			}
			return nil
		})
		if err != nil {
			return nil, nil, errors.Wrap(cause(err), "read")
		}
	}
	return rows, nil, nil
}

// move writes the values of rows again: a batch that changes nothing. The values keep their
// envelopes, damaged ones too.
func (e *Engine) move(rows []apartRow) error {
	values := make([][]byte, len(rows))
	for i, row := range rows {
		var err error
		if values[i], err = e.blobs.Read(row.at); err != nil && !errors.Is(err, blob.ErrMissing) {
			return err
		}
	}
	e.writing.Lock()
	defer e.writing.Unlock()
	if e.refusal() != nil {
		return errStopped
	}
	last := e.last.Load()
	w := &e.writer
	w.begin(e, &engine.Batch{}, last+1)
	for i, row := range rows {
		if _, written := e.collector.written[string(row.key)]; written || values[i] == nil {
			continue
		}
		if w.logBytes == logSlack && e.memtable.needsAnchor() {
			if err := w.putAnchor(); err != nil {
				return cause(err)
			}
		}
		if err := w.moveApart(row.key, func(buf []byte) []byte { return append(buf, values[i]...) }); err != nil {
			return cause(err)
		}
	}
	if w.logBytes == logSlack {
		return nil
	}
	if err := w.commit(); err != nil {
		return cause(err)
	}
	e.advance(last + 1)
	return nil
}

// removeFiles removes the collected files once neither a reader nor the engine after a
// power cut can refer to them.
func (e *Engine) removeFiles() error {
	l := &e.collector.leaving
	if l.since > min(e.floor(), e.durable.Load()) {
		return nil
	}
	if err := e.blobs.Remove(l.files, func() { _ = e.yield(removeRest) }); err != nil {
		return err
	}
	e.collector.removed.Add(int64(len(l.files)))
	l.files = nil
	return nil
}
