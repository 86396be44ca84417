package pebbledb

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// Engine keeps its data in a pebble database. Make one with Open.
type Engine struct {
	opts Options
	db   *pebble.DB
	lock *pebble.Lock

	writing sync.Mutex // serialises changes of the database; before mu

	// inUse is read-locked during calls to pebble that need no snapshot. Close write-locks it.
	inUse sync.RWMutex

	// mu is taken inside pebble's callbacks, so nothing of pebble may be called
	// under it.
	mu      sync.Mutex
	readers int   // open snapshots
	refused error // ErrClosed, or the first failure; nil while in service

	views views
	cache blockCache

	last, durable atomic.Uint64
	flushed       atomic.Bool // a memtable became a table since durable was looked up
	unflushed     unflushed
	level0Full    atomic.Bool // level 0 had level0Stop layers at the last look

	flushBrake, compactionBrake engine.Brake

	writes, written, flushes, stalls atomic.Uint64

	deletions  deletions
	moved      sync.Map // the numbers of the tables that left level 0 unchanged
	room       room
	compacting chan struct{} // holds a token while compactDown runs; before writing
	thorough   atomic.Int32  // calls of Compact that wait for value files
	rewrites   atomic.Int64  // of value files
	lookEvery  time.Duration // of the reclaimer
	cores      int

	life       context.Context // ends when the engine closes or fails
	end        context.CancelFunc
	background sync.WaitGroup

	ingestDir    string
	ingests      atomic.Uint64
	tableBytes   int
	tableOptions sstable.WriterOptions

	opened  atomic.Bool   // Open returns earlier failures
	failed  chan struct{} // closed at the first failure
	failure error         // set before failed is closed
	fatal   sync.Once
}

var _ engine.Engine = (*Engine)(nil)

// Open opens the database in dir, which is made if it does not exist. It returns
// *engine.Locked when dir is in use and *engine.Foreign when dir holds files that are
// not pebble's.
func Open(dir string, o Options) (engine.Engine, error) {
	e := newEngine(dir, o)
	if err := e.open(dir, func(*pebble.Options) {}); err != nil {
		return nil, err
	}
	return e, nil
}

func newEngine(dir string, o Options) *Engine {
	e := &Engine{
		opts: o.withDefaults(), failed: make(chan struct{}), tableBytes: defaultTableBytes,
		compacting: make(chan struct{}, 1), lookEvery: lookInterval, cores: runtime.GOMAXPROCS(0),
	}
	e.room.fs, e.room.dir, e.room.floor = e.opts.FS, dir, 2*e.opts.memtableSize()
	e.life, e.end = context.WithCancel(context.Background())
	return e
}

// open opens the database. Tests make its levels small with adjust.
func (e *Engine) open(dir string, adjust func(*pebble.Options)) (err error) {
	if err := refuseForeign(e.opts, dir); err != nil {
		return err
	}
	if e.lock, err = acquire(e.opts, dir); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = e.lock.Close()
		}
	}()
	if err := checkManifest(e.opts, dir); err != nil {
		return err
	}
	options := e.opts.pebble(e)
	options.Lock = e.lock
	adjust(options)
	e.room.measure()
	e.cache.Cache = options.Cache // the database keeps it alive
	defer options.Cache.Unref()
	if err := e.clearIngests(dir); err != nil {
		return err
	}
	if e.db, err = e.openPebble(dir, options); err != nil {
		return errors.Wrapf(engine.FullDisk(dir, err), "open %s", dir)
	}
	options.EnsureDefaults()
	e.tableOptions = options.MakeWriterOptions(lastLevel, e.db.TableFormat())
	last, err := lastSeq(e.db)
	e.opened.Store(true)
	if err == nil {
		err = e.refusal()
	}
	if err != nil {
		e.end()
		_ = e.db.Close()
		return errors.Wrapf(err, "open %s", dir)
	}
	e.last.Store(last)
	e.durable.Store(last)
	if !e.opts.ReadOnly {
		e.background.Go(e.reclaim)
	}
	return nil
}

// openPebble opens the database. It also returns a failure of pebble's background work,
// which starts to write during the opening.
func (e *Engine) openPebble(dir string, o *pebble.Options) (*pebble.DB, error) {
	type result struct {
		db  *pebble.DB
		err error
	}
	opened := make(chan result, 1)
	go func() {
		db, err := openOrPanic(dir, o)
		opened <- result{db, err}
	}()
	select {
	case r := <-opened:
		return r.db, r.err
	case <-e.failed:
		if err := engine.FullDisk(dir, e.failure); errors.As(err, new(*engine.NoRoom)) {
			return nil, err
		}
		return nil, &engine.Corrupt{Where: dir, What: e.failure.Error()}
	}
}

// openOrPanic turns a panic into an error: pebble panics at some kinds of damage.
func openOrPanic(dir string, o *pebble.Options) (db *pebble.DB, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = &engine.Corrupt{Where: dir, What: fmt.Sprint(r)}
		}
	}()
	return pebble.Open(dir, o)
}

// lastSeq reads the sequence number that the last batch left.
func lastSeq(db *pebble.DB) (uint64, error) {
	value, closer, err := db.Get(seqKey)
	if err == pebble.ErrNotFound {
		return 0, nil
	} else if err != nil {
		return 0, errors.Wrap(err, "read the last sequence number")
	}
	defer closer.Close()
	return parseSeq(value)
}

func parseSeq(value []byte) (uint64, error) {
	if len(value) != 8 {
		return 0, &engine.Corrupt{Where: "the engine's own records", What: "the sequence number is not 8 bytes long"}
	}
	return binary.BigEndian.Uint64(value), nil
}

func acquire(o Options, dir string) (*pebble.Lock, error) {
	if !o.ReadOnly {
		if err := makeDir(o.FS, dir); err != nil {
			return nil, errors.Wrap(err, "make the engine's directory")
		}
	}
	lock, err := pebble.LockDirectory(dir, o.FS)
	switch {
	case err == nil:
		return lock, nil
	case errors.Is(err, os.ErrPermission) || errors.Is(err, os.ErrNotExist):
		return nil, errors.Wrap(err, "lock the engine's directory")
	default:
		return nil, &engine.Locked{Dir: dir, Err: err}
	}
}

// makeDir makes dir and the directories above it, and their names durable.
func makeDir(fs vfs.FS, dir string) error {
	if _, err := fs.Stat(dir); err == nil {
		return nil
	}
	above := fs.PathDir(dir)
	if above == dir {
		return nil
	}
	if err := makeDir(fs, above); err != nil {
		return err
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	d, err := fs.OpenDir(above)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		_ = d.Close()
		return err
	}
	return d.Close()
}

// refuseForeign looks for files that only Badger makes.
func refuseForeign(o Options, dir string) error {
	names, err := o.FS.List(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return errors.Wrap(err, "read the engine's directory")
	}
	for _, name := range names {
		ext := filepath.Ext(name)
		if name == "MANIFEST" || name == "KEYREGISTRY" || ext == ".vlog" || ext == ".mem" {
			return &engine.Foreign{Dir: dir, File: name}
		}
	}
	return nil
}

// Close implements engine.Engine.
func (e *Engine) Close() error {
	err := e.close()
	if err == nil {
		e.background.Wait()
	}
	return err
}

func (e *Engine) close() error {
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.closable(); err != nil {
		return err
	}
	var err error
	if !e.opts.ReadOnly && e.durable.Load() < e.last.Load() {
		err = e.flush(context.Background()) // pebble itself would throw its memtables away
	}
	e.mu.Lock()
	e.refused = engine.ErrClosed
	e.mu.Unlock()
	e.end()
	if err != nil {
		return err // and leave pebble alone: it would wait for the flush for ever
	}
	e.inUse.Lock()
	defer e.inUse.Unlock()
	e.views.retire()
	if err := e.db.Close(); err != nil {
		return e.fail(errors.Wrap(err, "close the engine"))
	}
	return errors.Wrap(e.lock.Close(), "unlock the engine's directory")
}

// closable returns an error unless the files can be closed.
func (e *Engine) closable() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.refused == nil && e.readers > 0:
		return engine.ErrSnapshotsOpen
	case e.refused == nil || e.refused == engine.ErrClosed:
		return e.refused
	default:
		failure := e.refused
		e.refused = engine.ErrClosed
		return failure
	}
}
