package badgerdb

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// room reserves disk space for unflushed data. Badger writes through maps of sparse
// files. On a full disk that raises a signal, which ends the process and, since a start
// writes too, the next one as well. So the blocks are allocated before Badger needs
// them:
//
//   - in the log of the current memtable, and in the one after it, which Badger opens
//     when it needs it: an empty file with blocks counts as a new one;
//   - in a placeholder file, for the table that the memtable becomes. It is removed
//     when the memtable is full, or the engine closes.
//
// If the file system cannot preallocate, nothing is reserved.
type room struct {
	dir    string
	number int // of next
	log    blocks
	next   blocks
	table  blocks
	logged int64 // bytes in log, at most
	step   int64 // how much more is set aside at a time
}

// canSetAside is true on systems where the engine preallocates.
const canSetAside = runtime.GOOS == "linux"

const roomFile = "ENGINE.ROOM"

// begin looks for the log that Badger has made when it opened.
func (r *room) begin(dir string, step int64) error {
	if !canSetAside {
		return nil
	}
	r.dir, r.step = dir, step
	entries, err := os.ReadDir(dir)
	if err != nil {
		return errors.Wrap(err, "read the engine's directory")
	}
	for _, entry := range entries {
		if name, isLog := strings.CutSuffix(entry.Name(), ".mem"); isLog {
			if n, err := strconv.Atoi(name); err == nil {
				r.number = max(r.number, n)
			}
		}
	}
	if r.log, err = r.open(r.logName()); err == nil {
		err = r.turn()
	}
	if err != nil {
		r.close()
	}
	return err
}

func (r *room) logName() string { return fmt.Sprintf("%05d.mem", r.number) }

// turn makes the files that come after log.
func (r *room) turn() (err error) {
	r.number++
	if r.next, err = r.open(r.logName()); err != nil {
		return err
	}
	r.table, err = r.open(roomFile)
	return err
}

// ahead reserves space for a batch that takes the given bytes in a log.
func (r *room) ahead(bytes int64) error {
	if r.dir == "" {
		return nil
	}
	for _, a := range []struct {
		blocks *blocks
		upTo   int64
	}{{&r.log, r.logged + bytes}, {&r.next, bytes}, {&r.table, r.logged + bytes}} {
		if err := a.blocks.extend(a.upTo, r.step); err != nil {
			return refusalOf(r.dir, err)
		}
	}
	return nil
}

// wrote is called after every batch. If Badger has started the next log, the batch is in that one.
func (r *room) wrote(bytes int64) error {
	if r.dir == "" {
		return nil
	}
	info, err := r.next.file.Stat()
	if err != nil {
		return errors.Wrap(err, "stat a memtable's log")
	}
	if info.Size() == 0 {
		r.logged += bytes
		return nil
	}
	_ = r.log.file.Close() // nothing was written through it
	r.log, r.logged = r.next, bytes
	r.next = blocks{}
	r.free()
	return r.turn()
}

// free releases the table's reservation, so that the flush can use the space.
func (r *room) free() {
	if r.table.file != nil {
		_ = r.table.file.Close() // it is empty
		_ = os.Remove(filepath.Join(r.dir, roomFile))
		r.table = blocks{}
	}
}

// close releases all reservations. The log after the present one would be in the way of
// the next start.
func (r *room) close() {
	r.free()
	if r.log.file != nil {
		_ = r.log.file.Close() // nothing was written through it
	}
	if r.next.file != nil {
		info, err := r.next.file.Stat()
		_ = r.next.file.Close() // likewise
		if err == nil && info.Size() == 0 {
			_ = os.Remove(filepath.Join(r.dir, r.logName()))
		}
	}
	*r = room{}
}

func (r *room) open(name string) (blocks, error) {
	file, err := vfs.Default.OpenReadWrite(filepath.Join(r.dir, name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return blocks{}, refusalOf(r.dir, err)
	}
	return blocks{file: file}, nil
}

func refusalOf(dir string, err error) error {
	return errors.Wrap(engine.FullDisk(dir, err), "reserve disk space")
}

// blocks is a file whose first blocks exist, whatever its length is.
type blocks struct {
	file  vfs.File
	bytes int64
}

// extend preallocates blocks up to an offset, and a step further if there is room.
func (b *blocks) extend(upTo, step int64) error {
	if upTo <= b.bytes {
		return nil
	}
	err := b.file.Preallocate(b.bytes, upTo+step-b.bytes)
	if err == nil {
		upTo += step
	} else if err = b.file.Preallocate(b.bytes, upTo-b.bytes); err != nil && !cannotPreallocate(err) {
		return err
	}
	b.bytes = upTo
	return nil
}

// cannotPreallocate reports whether the file system lacks preallocation.
func cannotPreallocate(err error) bool {
	return errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.ENOSYS) || errors.Is(err, syscall.EINVAL)
}

// probe checks that the disk has room for a file of this size.
func probe(dir string, bytes int64) error {
	if !canSetAside {
		return nil
	}
	path := filepath.Join(dir, roomFile+".probe")
	file, err := vfs.Default.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return refusalOf(dir, err)
	}
	defer os.Remove(path)
	defer file.Close()
	if err := file.Preallocate(0, bytes); err != nil && !cannotPreallocate(err) {
		return refusalOf(dir, err)
	}
	return nil
}

// startBytes is more than Badger writes while it opens.
const startBytes = 1 << 20

// roomInterval is how often a full disk is checked again.
const roomInterval = time.Second

// probeRoom returns *engine.NoRoom unless the disk has room for so many bytes.
func (e *Engine) probeRoom(bytes int64) error {
	e.probing.Lock()
	defer e.probing.Unlock()
	if e.freeBytes() < bytes {
		return e.noRoom()
	}
	return probe(e.dir, bytes)
}

// probeStep returns *engine.NoRoom unless the disk has room for one step of a compaction.
func (e *Engine) probeStep() error {
	if e.reclaimer.dropping.Load() { // space is about to be freed, but only after this compaction
		return e.probeRoom(e.spareBytes() / 2)
	}
	return e.probeRoom(e.opts.MemtableBytes)
}

// awaitRoom calls try until it no longer returns *engine.NoRoom. It returns an error if ctx or the
// engine ends first.
func (e *Engine) awaitRoom(ctx context.Context, try func() error) error {
	for told := false; ; told = true {
		err := try()
		if !errors.As(err, new(*engine.NoRoom)) {
			return err
		}
		if !told {
			e.opts.Logger.Warn("compaction paused: the disk is full; free some space", "dir", e.dir)
		}
		select {
		case <-time.After(roomInterval):
		case <-ctx.Done():
			return ctx.Err()
		case <-e.stop:
			return err
		case <-e.failed:
			return err
		}
	}
}

// beforeTable makes a compaction wait for disk space. If the wait fails, it fails the
// engine and blocks the compaction permanently.
func (e *Engine) beforeTable() {
	e.pauseCompaction()
	err := e.probeStep()
	if errors.As(err, new(*engine.NoRoom)) {
		e.starved.Add(1)
		err = e.awaitRoom(context.Background(), e.probeStep)
		e.starved.Add(-1)
	}
	if err != nil {
		_ = e.fail(err)
		select {}
	}
}
