package badgerdb

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/dgraph-io/badger/v4"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb/blob"
)

// WithValues returns options with another file system for value files.
func (o Options) WithValues(fs vfs.FS) Options {
	o.values = fs
	return o
}

// WithInterval returns options with another time between two rounds of the reclaimer.
func (o Options) WithInterval(d time.Duration) Options {
	o.interval = d
	return o
}

// Hold calls do while nobody writes.
func (e *Engine) Hold(do func()) {
	e.writing.Lock()
	defer e.writing.Unlock()
	do()
}

// Rotate has Badger begin another memtable.
func (e *Engine) Rotate() (err error) {
	e.Hold(func() { err = e.rotate() })
	return err
}

// MakeOlder turns a directory without long values into one of the first release, which keeps
// them in tables.
func MakeOlder(dir string) error { return os.Remove(filepath.Join(dir, apartFile)) }

// ValueFilesRemoved is how many files with old values are gone.
func (e *Engine) ValueFilesRemoved() int { return int(e.collector.removed.Load()) }

// HoldCollector calls do while the collector runs only the rounds that do asks for. They tolerate no garbage.
func (e *Engine) HoldCollector(do func(round func() error)) {
	e.collector.running.Lock()
	defer e.collector.running.Unlock()
	do(func() error {
		if len(e.collector.leaving.files) > 0 {
			return e.removeFiles()
		}
		return e.collectOnce(tolerance{least: 1})
	})
}

// ObserveDurable looks for new tables, and returns the last durable batch.
func (e *Engine) ObserveDurable() uint64 {
	if err := e.observe(); err != nil {
		_ = e.fail(err)
	}
	return e.DurableSeq()
}

// Break takes Badger away from under the engine.
func (e *Engine) Break() error { return e.closeBadger() }

// Dump prints every stored entry, the newest version of each key.
func (e *Engine) Dump() string {
	txn := e.db.NewTransactionAt(e.last.Load(), false)
	it := txn.NewIterator(badger.IteratorOptions{AllVersions: true})
	defer it.Close()
	var s strings.Builder
	for it.Rewind(); it.Valid(); it.Next() {
		item := it.Item()
		if item.IsDeletedOrExpired() {
			fmt.Fprintf(&s, "%d %q deleted\n", item.Version(), item.Key())
			continue
		}
		stored, err := item.ValueCopy(nil)
		if err != nil {
			return err.Error()
		}
		short := stored[:min(len(stored), 24)]
		fmt.Fprintf(&s, "%d %q = %x (%d bytes)\n", item.Version(), item.Key(), short, len(stored))
	}
	return s.String()
}

// RenderLog is what the logger makes of a message.
func RenderLog(format string, args ...any) string { return render(format, args) }

// IsFailedCompaction is what the logger makes of a warning.
var IsFailedCompaction = isFailedCompaction

// awaitGoroutines lets the goroutines of a failed engine end, because they may still read tables that
// closing Badger unmaps. One that waits for a flush never ends.
func (e *Engine) awaitGoroutines() {
	ended := make(chan struct{})
	go func() {
		e.watched.Wait()
		close(ended)
	}()

	select {
	case <-ended:
	case <-time.After(10 * time.Second):
	}
}

// Release gives up the files of an engine that has failed, or not.
func (e *Engine) Release() {
	if e.Close() != nil {
		e.awaitGoroutines()
		_ = e.closeBadger()
		_ = e.lock.Close()
		if e.blobs != nil {
			_ = e.blobs.Close()
		}
	}
}

// Audited tells an audit of tables what Badger would, and what comes of it.
type Audited struct{ log *logger }

// NewAudited looks at the tables that a function lists.
func NewAudited(tables func() []badger.TableInfo, failed func(error)) *Audited {
	a := &audit{}
	a.begin(tables)
	return &Audited{log: &logger{
		log:         slog.New(slog.DiscardHandler),
		onAnnounced: a.tableAnnounced,
		onCompacted: func(compactor int) {
			if err := a.compacted(compactor); err != nil {
				failed(err)
			}
		},
	}}
}

// Announce is a compactor about to make a table.
func (a *Audited) Announce(compactor int, keys uint64) {
	a.log.Debugf(msgTable, compactor, keys, uint64(0), time.Duration(0))
}

// Done is a compactor at the end of a compaction.
func (a *Audited) Done(compactor int) { a.log.Debugf(msgCompacted, compactor, 0) }

// DebtOf is the debt of a database with so many tables and memtables.
var DebtOf = debtOf

// FullMemtables is how many of them were not known to be tables when Debt was last asked.
func (e *Engine) FullMemtables() int { return len(e.full.lasts) }

// OldestView is the sequence number that nobody reads below.
func (e *Engine) OldestView() uint64 { return e.floor() }

// MaxBatchCount is how many entries Badger takes in a transaction, exclusive.
func (e *Engine) MaxBatchCount() int { return int(e.db.MaxBatchCount()) }

// EstimateUse returns what is thought to be in use of each value file, after rows were put there.
// No bytes are a row that is deleted.
func EstimateUse(rows func(put func(key []byte, file, bytes uint32))) map[uint32]int64 {
	var u usage
	u.begin(true)
	rows(func(key []byte, file, bytes uint32) { u.set(key, blob.Pointer{File: file, Bytes: bytes}) })
	return u.files()
}

// UsedBytes is how much of the value files is thought to be in use.
func (e *Engine) UsedBytes() (sum int64) {
	_, used := e.useOfFiles()
	for _, bytes := range used {
		sum += bytes
	}
	return sum
}

// FollowFew has next to no row followed, as if there had been very many.
func (e *Engine) FollowFew() {
	e.Hold(func() {
		for range 40 {
			e.collector.usage.thin()
		}
	})
}

// LooksAtRows reports whether the collector does.
func (e *Engine) LooksAtRows() (looks bool) {
	e.Hold(func() { looks = e.collector.written != nil })
	return looks
}

// FullFiles returns the value files that get no more, and their sizes.
func (e *Engine) FullFiles() map[uint32]int64 {
	full, _ := e.useOfFiles()
	return full
}

// Tables lists the tables, by level.
func (e *Engine) Tables() []badger.TableInfo { return e.db.Tables() }

// DropsVersions reports whether compactions may drop tombstones and hidden versions.
func (e *Engine) DropsVersions() bool { return e.anchored.Load() }

// DropDeadTables removes the tables without a live row, and nothing else.
func (e *Engine) DropDeadTables(ctx context.Context) error {
	_, err := e.dropTables(ctx, 1)
	return err
}

// DeletedBytes returns the estimate of the bytes that deleted rows take in the tables.
func (e *Engine) DeletedBytes() int64 { return e.deleted.bytes.Load() }

// CountDeletions does the part of a write that comes before the batch is visible. It returns the
// estimate of deleted bytes as the reclaimer sees it then.
func (e *Engine) CountDeletions(b *engine.Batch) (seq uint64, bytes int64) {
	e.Hold(func() { e.countDeletions(b) })
	now := e.deletedNow()
	return now.seq, now.bytes
}

// WriteMemtables makes all batches durable without a compaction.
func (e *Engine) WriteMemtables(ctx context.Context) error {
	_, err := e.writeMemtables(ctx)
	return err
}

// FlattenAll moves all rows into one level.
func (e *Engine) FlattenAll(ctx context.Context) error {
	if err := cmp.Or(e.WriteMemtables(ctx), e.steer(ctx)); err != nil {
		return err
	}
	defer e.endSteering()
	return e.flattenWhile(func() (bool, error) {
		tables := e.db.Tables()
		return tables[0].Level < tables[len(tables)-1].Level, nil
	})
}

// WaitsForRoom reports whether a compaction is paused for lack of disk space.
func (e *Engine) WaitsForRoom() bool { return e.starved.Load() > 0 }

// Stopping is closed once Close has begun.
func (e *Engine) Stopping() <-chan struct{} { return e.stop }

// FollowNone makes the sample miss every row, while it still counts as representative.
func (e *Engine) FollowNone() {
	e.Hold(func() {
		u := &e.collector.usage
		u.begin(true)
		u.mask.Store(1<<62 - 1)
		for hash := range uint64(leastFollowed) {
			u.rows[hash+1] = followed{}
		}
	})
}

// CollectorHasRested reports whether a round was followed by the long rest for futile ones.
func (e *Engine) CollectorHasRested() bool {
	e.collector.running.Lock()
	defer e.collector.running.Unlock()
	return !e.collector.notBefore.IsZero()
}

// Scrub runs one pass of the scrubber without pauses, and returns the bytes that it would pause for.
func (e *Engine) Scrub() (paced int64, err error) {
	err = e.scrubOnce(func(bytes int64) error {
		paced += bytes
		return nil
	})
	return paced, err
}

// Unverified returns how many tables from before the start have not been verified.
func (e *Engine) Unverified() (tables int) {
	for _, level := range e.suspects.current().unverified {
		tables += len(level)
	}
	return tables
}
