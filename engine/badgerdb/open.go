package badgerdb

import (
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb/blob"
	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// Engine keeps its data in a Badger database. Make one with Open.
type Engine struct {
	opts   Options
	dir    string
	db     *badger.DB
	lock   io.Closer // nil when read only
	limits limits
	audit  audit
	inputs inputs

	suspects suspects

	// steering is held, by sending to it, during DropPrefix and Flatten, which stop and restart
	// Badger's compactors. It is taken before writing.
	steering  chan struct{}
	flushing  atomic.Int32 // callers of Flush that wait for steering
	reclaimer reclaimer
	pressure  pressure
	iterators gate
	starved   atomic.Int32 // compactions that wait for disk space

	// writing is held during every change of the database. It is locked before mu.
	writing   sync.Mutex
	writer    writer      // likewise of the holder of writing
	room      room        // likewise
	memtable  memtable    // likewise
	blobs     *blob.Files // separated values; nil: they are in the tables
	emptied   emptied
	cleared   cleared
	deleted   deletions
	full      fullMemtables
	collector collector
	probing   sync.Mutex
	brake     engine.Brake
	braking   sync.Mutex // held by the compaction that pauses

	// inUse is read-locked during calls to Badger that need no view. Close write-locks it.
	inUse sync.RWMutex

	// mu is taken when Badger logs an error, so nothing of Badger that takes locks
	// may be called under it.
	mu      sync.Mutex
	views   views
	refused error // ErrClosed, or the first failure; nil while in service

	// last is written under writing and mu, durable under observing.
	last, durable atomic.Uint64
	observing     sync.Mutex
	unflushed     atomic.Int64  // bytes in memtables since durable last moved
	inserted      atomic.Uint64 // bytes in memtables since the start
	longValues    atomic.Bool   // some value is, or was, in pieces
	anchored      atomic.Bool   // compactions may drop versions

	writes, written, flushes, compactions, stalls atomic.Uint64

	opened  atomic.Bool   // Open returns earlier failures
	failed  chan struct{} // closed at the first failure
	failure error         // set before failed is closed
	fatal   sync.Once
	stop    chan struct{} // ends watch
	watched sync.WaitGroup
}

var _ engine.Engine = (*Engine)(nil)

// Open opens the database in dir, which is made if it does not exist. It returns
// *engine.Locked when dir is in use and *engine.Foreign when dir holds files that are
// not Badger's.
func Open(dir string, o Options) (engine.Engine, error) {
	e := &Engine{
		opts:   o.withDefaults(),
		dir:    dir,
		failed: make(chan struct{}),
		stop:   make(chan struct{}),

		steering:  make(chan struct{}, 1),
		reclaimer: reclaimer{crossed: make(chan []byte, 1)},
	}
	e.pressure.rate.Store(math.MaxInt64) // until it is known
	if err := e.open(); err != nil {
		return nil, err
	}
	return e, nil
}

func (e *Engine) open() (err error) {
	if err := checkVersion(linkedBadger(), testLinkedLog, e.opts.Logger); err != nil {
		return err
	}
	if err := refuseForeign(e.dir); err != nil {
		return err
	}
	if err := refuseDamaged(e.dir); err != nil {
		return err
	}
	if !e.opts.ReadOnly {
		if e.lock, err = acquire(e.dir); err != nil {
			return err
		}
		defer func() {
			if err != nil {
				_ = e.lock.Close()
			}
		}()
		if err := Settle(e.dir); err != nil {
			return err
		}
		if err := probe(e.dir, startBytes); err != nil {
			return err
		}
	}
	log := &logger{
		log:         e.opts.Logger,
		onFailure:   func(err error) { _ = e.fail(err) },
		onCompacted: e.onCompacted,
		onStalled:   func() { e.stalls.Add(1) },
		onAnnounced: e.onAnnounced,
		onRotated:   e.onRotated,
		onFlatten:   e.onFlatten,
	}
	defer func() {
		if err != nil && e.blobs != nil {
			_ = e.blobs.Close()
		}
	}()
	if err = e.openApart(); err != nil {
		return err
	}
	e.memtable.size = e.opts.memtableSize(e.blobs != nil)
	options := e.opts.badger(e.dir, e.memtable.size, log)
	if err := e.verifyEnds(options); err != nil {
		return openError(e.dir, err)
	}
	if e.db, err = openBadger(options); err != nil {
		return openError(e.dir, err)
	}
	e.suspects.begin(e.db.Tables())
	e.audit.begin(e.db.Tables)
	e.inputs.begin(e.db, e.checkTable)
	e.opened.Store(true)
	if err := e.refusal(); err != nil { // Badger would have gone on without a damaged table
		_ = e.closeBadger()
		return errors.Wrapf(err, "open %s", e.dir)
	}

	txns := int(e.opts.MemtableBytes / e.memtable.size)
	e.limits = limitsOf(txns*int(e.db.MaxBatchSize()), txns*int(e.db.MaxBatchCount()))
	newest := newestVersion(e.db.Tables())
	e.last.Store(newest)
	e.durable.Store(newest)
	e.longValues.Store(e.findLongValues())
	e.loadDeletions()
	e.noteAnchor()
	e.discardUpTo(newest)
	if !e.opts.ReadOnly {
		if err := e.room.begin(e.dir, e.opts.MemtableBytes/16); err != nil {
			_ = e.closeBadger()
			return err
		}
		e.watched.Go(e.watch)
		e.watched.Go(e.reclaim)
		e.watched.Go(e.scrub)
		if e.blobs != nil {
			e.watched.Go(e.collect)
		}
	}
	return nil
}

// Settle repairs a directory after a crash, as opening it for writing does. To inspect
// such a directory unchanged, call Settle on a copy and open the copy.
func Settle(dir string) error {
	if err := removeLeftovers(dir); err != nil {
		return err
	}
	if err := cutTornRecord(dir); err != nil {
		return err
	}
	return settle(dir)
}

// openBadger turns a panic into an error: Badger panics at some kinds of damage.
func openBadger(o badger.Options) (db *badger.DB, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = &engine.Corrupt{Where: o.Dir, What: fmt.Sprint(r)}
		}
	}()
	return badger.OpenManaged(o)
}

const lockFile = "ENGINE.LOCK"

// acquire locks the directory for this process. Badger has a lock of its own, but takes
// it too late to protect the removal of leftovers.
func acquire(dir string) (io.Closer, error) {
	if err := makeDir(dir); err != nil {
		return nil, errors.Wrap(err, "make the engine's directory")
	}
	path, err := filepath.Abs(filepath.Join(dir, lockFile))
	if err != nil {
		return nil, errors.Wrap(err, "find the engine's directory")
	}
	lock, err := vfs.Default.Lock(path)
	if err != nil {
		if os.IsPermission(err) || errors.Is(err, os.ErrNotExist) {
			return nil, errors.Wrap(err, "lock the engine's directory")
		}
		return nil, &engine.Locked{Dir: dir, Err: err}
	}
	return lock, nil
}

// makeDir makes dir and the directories above it, and their names durable.
func makeDir(dir string) error {
	fs := vfs.Default
	if _, err := fs.Stat(dir); err == nil {
		return nil
	}
	above := fs.PathDir(dir)
	if above == dir {
		return nil
	}
	if err := makeDir(above); err != nil {
		return err
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return atomicfile.SyncDir(above)
}

// refuseForeign looks for files that only pebble makes.
func refuseForeign(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !os.IsNotExist(err) {
		return errors.Wrap(err, "read the engine's directory")
	}
	for _, entry := range entries {
		name := entry.Name()
		for _, prefix := range []string{"CURRENT", "OPTIONS-", "MANIFEST-0", "marker."} {
			if strings.HasPrefix(name, prefix) && name != apartFile {
				return &engine.Foreign{Dir: dir, File: name}
			}
		}
	}
	return nil
}

func openError(dir string, err error) error {
	if strings.Contains(err.Error(), "Cannot acquire directory lock") {
		return &engine.Locked{Dir: dir, Err: cause(err)}
	}
	return errors.Wrapf(err, "open %s", dir)
}

// Close implements engine.Engine.
func (e *Engine) Close() error {
	before := e.refuse()
	if before == engine.ErrSnapshotsOpen {
		return before
	}
	if before != nil {
		// After a failure Badger is left alone: closing it would write, and wait for
		// ever for a flush that cannot succeed. The directory stays locked.
		return before
	}

	close(e.stop)
	if err := e.unlessFailed(func() error { e.watched.Wait(); return nil }); err != nil {
		return err
	}
	e.writing.Lock()
	defer e.writing.Unlock()
	e.inUse.Lock()
	defer e.inUse.Unlock()
	if err := e.syncApart(); err != nil {
		return e.fail(err)
	}
	e.room.close()
	if err := e.unlessFailed(e.closeBadger); err != nil {
		return e.fail(errors.Wrap(cause(err), "close the engine"))
	}
	e.durable.Store(e.last.Load())
	if e.blobs != nil {
		err := e.removeFiles()
		if closeErr := e.blobs.Close(); err == nil {
			err = closeErr
		}
		if err != nil {
			return err
		}
	}
	if e.lock == nil {
		return nil
	}
	return errors.Wrap(e.lock.Close(), "unlock the engine's directory")
}

// closeBadger waits for the compactions under way, and closes the database.
func (e *Engine) closeBadger() error {
	if e.db.IsClosed() {
		return nil
	}
	e.condemn(e.inputs.freeze())
	defer e.inputs.thaw()
	return e.db.Close()
}

// unlessFailed waits for f, but only until the engine fails: f may then never return.
func (e *Engine) unlessFailed(f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-e.failed:
		return e.failure
	}
}

// refuse makes the engine reject further calls, unless snapshots are open. It returns
// ErrSnapshotsOpen or the previous refusal, if any.
func (e *Engine) refuse() error {
	e.writing.Lock()
	defer e.writing.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	before := e.refused
	if before != engine.ErrClosed && e.views.readers > 0 {
		return engine.ErrSnapshotsOpen
	}
	e.refused = engine.ErrClosed
	return before
}
