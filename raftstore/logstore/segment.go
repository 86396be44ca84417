package logstore

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
)

const (
	segmentSuffix = ".log"   // part of the log
	spareSuffix   = ".spare" // emptied, may be recycled; its content means nothing
	tempSuffix    = ".tmp"   // being made; removed at start

	category = vfs.DiskWriteCategory("raft-log")
)

// segment is one file of the log. A reader holds it with acquire, so that Purge does
// not recycle the file during the read.
type segment struct {
	segmentHeader
	name string
	file vfs.File
	refs atomic.Int64
}

func (s *segment) acquire() { s.refs.Add(1) }
func (s *segment) release() { s.refs.Add(-1) }

// segmentName names a file after a number; numbers sort as their names do.
func segmentName(number uint64, suffix string) string {
	return fmt.Sprintf("%016d%s", number, suffix)
}

// parseName returns the number of a file with the given suffix.
func parseName(name, suffix string) (number uint64, ok bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok {
		return 0, false
	}
	number, err := strconv.ParseUint(digits, 10, 64)
	return number, err == nil && name == segmentName(number, suffix)
}

// files makes, empties and removes the files of one log directory.
type files struct {
	fs       vfs.FS
	dir      string
	keep     int   // spares at most
	fullSize int64 // spares of another size are not worth keeping

	scarce atomic.Bool // the disk is short of space: no spares are kept

	mu     sync.Mutex
	spares []spare

	created, recycled, removed atomic.Uint64
}

type spare struct {
	name string
	size int64
}

func (f *files) path(name string) string { return f.fs.PathJoin(f.dir, name) }

func (f *files) syncDir() error {
	d, err := f.fs.OpenDir(f.dir)
	if err != nil {
		return errors.Wrapf(err, "raft log: open directory %s", f.dir)
	}
	err = d.Sync()
	_ = d.Close() // read-only
	return errors.Wrapf(err, "raft log: sync directory %s", f.dir)
}

// make returns an empty segment, out of a spare when there is one. Its header and
// size are durable before it gets its name, so a named segment with a damaged
// header is always corrupt and never half made; the name is durable before the
// segment is returned.
func (f *files) make(h segmentHeader) (*segment, error) {
	if h.number > math.MaxUint32 {
		return nil, errors.Errorf("raft log: segment number %d exceeds the maximum", h.number)
	}
	h.size = alignUp(h.size)
	var from string
	var err error
	if old, ok := f.takeSpare(h.size); ok {
		h.size, from = old.size, old.name
		err = f.overwriteHeader(from, h)
		f.recycled.Add(1)
	} else {
		from = segmentName(h.number, tempSuffix)
		err = f.fill(from, h)
		f.created.Add(1)
	}
	if err != nil {
		return nil, err
	}
	name := segmentName(h.number, segmentSuffix)
	if err := f.fs.Rename(f.path(from), f.path(name)); err != nil {
		return nil, errors.Wrapf(err, "raft log: name segment %d", h.number)
	}
	if err := f.syncDir(); err != nil {
		return nil, err
	}
	file, err := f.fs.OpenReadWrite(f.path(name), category)
	if err != nil {
		return nil, errors.Wrapf(err, "raft log: open segment %d", h.number)
	}
	return &segment{segmentHeader: h, name: name, file: file}, nil
}

// fillBytes is how much is written between two syncs of a new file, so that the
// log's own syncs never wait for much of it.
const fillBytes = 1 << 20

// zeroBytes is the size of one write of zeros. Linux may cache a file in units as large as the
// writes that created it, and each later append then makes a whole unit dirty. With units of 1 MiB,
// appends of 36 KiB counted as 25 times their size, and took half as much CPU again.
const zeroBytes = 16 << 10

// fill makes a durable file of zeros after a header: its blocks exist, and a sync of
// later writes has no metadata to write.
func (f *files) fill(name string, h segmentHeader) error {
	file, err := f.fs.Create(f.path(name), category)
	if err != nil {
		return errors.Wrapf(err, "raft log: create segment %d", h.number)
	}
	defer file.Close()
	if _, err := file.Write(h.encode()); err != nil {
		return errors.Wrapf(err, "raft log: fill segment %d", h.number)
	}
	zeros := make([]byte, zeroBytes)
	for at := int64(blockBytes); at < h.size; {
		clear(zeros) // Write may modify its argument
		size := min(zeroBytes-at%zeroBytes, h.size-at)
		if _, err := file.Write(zeros[:size]); err != nil {
			return errors.Wrapf(err, "raft log: fill segment %d", h.number)
		}

		at += size
		if at%fillBytes != 0 && at < h.size {
			continue
		}
		if err := file.SyncData(); err != nil {
			return errors.Wrapf(err, "raft log: sync segment %d", h.number)
		}
	}
	return nil
}

// overwriteHeader gives a spare a new identity: its old groups carry another
// generation and never validate again.
func (f *files) overwriteHeader(name string, h segmentHeader) error {
	file, err := f.fs.OpenReadWrite(f.path(name), category)
	if err != nil {
		return errors.Wrapf(err, "raft log: recycle segment %d", h.number)
	}
	defer file.Close()
	if _, err := file.WriteAt(h.encode(), 0); err != nil {
		return errors.Wrapf(err, "raft log: recycle segment %d", h.number)
	}
	return errors.Wrapf(file.SyncData(), "raft log: sync segment %d", h.number)
}

func (f *files) takeSpare(size int64) (spare, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	last := len(f.spares) - 1
	if last < 0 || f.spares[last].size < size {
		return spare{}, false
	}
	taken := f.spares[last]
	f.spares = f.spares[:last]
	return taken, true
}

// retire takes obsolete segments out of the log: they become spares or are removed. The
// names are durable before a spare may be overwritten; otherwise a crash could bring an
// old name back with a new header in it.
func (f *files) retire(segments []*segment) error {
	var spares []spare
	for _, s := range segments {
		if err := s.file.Close(); err != nil {
			return errors.Wrapf(err, "raft log: close segment %d", s.number)
		}
		if s.size != f.fullSize || f.scarce.Load() || f.spareRoom() <= len(spares) {
			if err := f.fs.Remove(f.path(s.name)); err != nil {
				return errors.Wrapf(err, "raft log: remove segment %d", s.number)
			}
			f.removed.Add(1)
			continue
		}
		kept := spare{name: segmentName(s.number, spareSuffix), size: s.size}
		if err := f.fs.Rename(f.path(s.name), f.path(kept.name)); err != nil {
			return errors.Wrapf(err, "raft log: empty segment %d", s.number)
		}
		spares = append(spares, kept)
	}
	if len(segments) == 0 {
		return nil
	}
	if err := f.syncDir(); err != nil {
		return err
	}
	for _, kept := range spares {
		f.addSpare(kept)
	}
	return nil
}

// removeSpares removes all spares. One that a crash brings back is a spare again.
func (f *files) removeSpares() error {
	for {
		old, ok := f.takeSpare(0)
		if !ok {
			return nil
		}
		if err := f.fs.Remove(f.path(old.name)); err != nil {
			return errors.Wrapf(err, "raft log: remove %s", old.name)
		}
		f.removed.Add(1)
	}
}

func (f *files) spareRoom() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.keep - len(f.spares)
}

// addSpare keeps a spare unless there are enough or its size differs from fullSize.
func (f *files) addSpare(s spare) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.size != f.fullSize || len(f.spares) >= f.keep {
		return false
	}
	f.spares = append(f.spares, s)
	return true
}

func (f *files) spareBytes() (bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.spares {
		bytes += s.size
	}
	return bytes
}
