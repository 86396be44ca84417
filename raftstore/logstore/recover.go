package logstore

import (
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
)

// Open reads the log in dir, which it creates if need be, and makes it ready to
// be written. The caller has the directory to itself.
//
// A torn tail is cut and counted. *Corrupt and *Newer leave all files untouched;
// any other error is the file system's.
func Open(fs vfs.FS, dir string, o Options) (*Store, error) {
	s, err := newStore(fs, dir, o)
	if err != nil {
		return nil, err
	}
	if err := s.recover(); err != nil {
		for _, seg := range s.segments {
			_ = seg.file.Close() // nothing was written
		}
		return nil, err
	}
	return s, nil
}

func newStore(fs vfs.FS, dir string, o Options) (*Store, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	m, err := newMetrics(o.Metrics)
	if err != nil {
		return nil, err
	}
	return &Store{
		options: o,
		files:   files{fs: fs, dir: dir, keep: o.RecycleSegments, fullSize: o.SegmentBytes},
		metrics: m,
		needed:  1,
		cache:   cache{limit: o.CacheBytes},
		lasts:   map[uint64]bounds{},
		regions: map[uint64]*Region{},
	}, nil
}

// recover restores the durable state, in this order:
//
//  1. read only the names and the headers;
//  2. replay the groups, and distinguish a clean end, a torn tail and damage;
//  3. check that no segment and no entry is missing;
//  4. only then change files: sync the active segment, so that readers see nothing that
//     a power cut could undo, and remove leftover files.
func (s *Store) recover() error {
	found, err := s.read()
	if err != nil {
		return err
	}
	if len(s.segments) == 0 {
		return s.create(found)
	}
	return s.settle(found)
}

// read is the read-only part of recover. If it succeeds and finds no segment, no log exists yet.
func (s *Store) read() (found, error) {
	found, err := s.files.look()
	if err != nil {
		return found, err
	}
	run := found.run()
	if len(run) == 0 && len(found.spares) > 0 {
		return found, &Corrupt{File: s.files.dir, What: "spare files exist, but no segment"}
	}
	for _, number := range run {
		seg, err := s.files.open(number)
		if err != nil {
			return found, err
		}
		s.segments = append(s.segments, seg)
	}
	if len(s.segments) == 0 {
		return found, nil
	}
	if err := s.replay(); err != nil {
		return found, err
	}
	return found, s.checkComplete()
}

// create begins a log where there is none.
func (s *Store) create(found found) error {
	if err := makeDir(s.files.fs, s.files.dir); err != nil {
		return err
	}
	if err := s.files.tidy(found, 1); err != nil {
		return err
	}
	first, err := s.files.make(s.newHeader(1, min(firstSegmentBytes, s.options.SegmentBytes)))
	if err != nil {
		return err
	}
	s.segments = []*segment{first}
	s.active, s.at = first, blockBytes
	return nil
}

// makeDir makes a directory whose name, and the names of those above it that had
// to be made, are durable.
func makeDir(fs vfs.FS, dir string) error {
	if _, err := fs.Stat(dir); err == nil {
		return nil
	}
	parent := fs.PathDir(dir)
	if parent != dir {
		if err := makeDir(fs, parent); err != nil {
			return err
		}
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return errors.Wrapf(err, "raft log: create directory %s", dir)
	}
	return (&files{fs: fs, dir: parent}).syncDir()
}

// checkComplete detects missing segments and entries after a successful replay.
func (s *Store) checkComplete() error {
	if first := s.segments[0].number; first > s.needed {
		return &Corrupt{File: segmentName(first-1, segmentSuffix), What: "the segment is missing"}
	}
	if s.skipped != nil && s.skipped.number >= s.needed {
		return &Corrupt{File: s.skipped.name, Offset: blockBytes, What: "the first group is damaged"}
	}
	for _, id := range s.Regions() {
		r := s.regions[id]
		if r.entries.base != r.truncated.index+1 {
			return &Corrupt{File: s.segments[0].name, What: errors.Errorf("region %d: entries from %d to %d are missing",
				id, r.truncated.index+1, r.entries.base-1).Error()}
		}
	}
	return nil
}

// settle syncs the replayed data and leaves only the log and spares in the directory.
// Segments after the active one hold nothing or a torn group; they become spares, so
// that their generation is not used again.
func (s *Store) settle(found found) error {
	if err := s.active.file.SyncData(); err != nil {
		return errors.Wrapf(err, "raft log: sync %s", s.active.name)
	}
	live := slices.Index(s.segments, s.active) + 1
	unused := s.segments[live:]
	s.segments = s.segments[:live:live]
	if err := s.files.tidy(found, s.segments[0].number); err != nil {
		return err
	}
	if err := s.files.retire(unused); err != nil {
		return err
	}
	s.options.Logger.Info("raft log opened", "dir", s.files.dir, "regions", len(s.regions),
		"segments", len(s.segments), "sequence", s.sequence.Load())
	return nil
}

// tidy removes half-made files and segments below first, and collects spares.
func (f *files) tidy(found found, first uint64) error {
	var remove []string
	for _, number := range found.temps {
		remove = append(remove, segmentName(number, tempSuffix))
	}
	for _, number := range found.segments {
		if number < first {
			remove = append(remove, segmentName(number, segmentSuffix))
		}
	}
	for _, number := range found.spares {
		name := segmentName(number, spareSuffix)
		info, err := f.fs.Stat(f.path(name))
		if err != nil {
			return errors.Wrapf(err, "raft log: size of %s", name)
		}
		if !f.addSpare(spare{name: name, size: info.Size()}) {
			remove = append(remove, name)
		}
	}
	for _, name := range remove {
		if err := f.fs.Remove(f.path(name)); err != nil {
			return errors.Wrapf(err, "raft log: remove %s", name)
		}
	}
	return f.syncDir()
}

// found lists the files of a log directory.
type found struct {
	segments []uint64 // numbers, ascending
	spares   []uint64
	temps    []uint64
}

// run returns the newest contiguous segments.
func (f found) run() []uint64 {
	from := len(f.segments)
	for from > 0 && (from == len(f.segments) || f.segments[from-1]+1 == f.segments[from]) {
		from--
	}
	return f.segments[from:]
}

func (f *files) look() (found, error) {
	var is found
	names, err := f.fs.List(f.dir)
	if errors.Is(err, os.ErrNotExist) {
		return is, nil
	}
	if err != nil {
		return is, errors.Wrapf(err, "raft log: read directory %s", f.dir)
	}
	for _, name := range names {
		if n, ok := parseName(name, segmentSuffix); ok {
			is.segments = append(is.segments, n)
		} else if n, ok := parseName(name, spareSuffix); ok {
			is.spares = append(is.spares, n)
		} else if n, ok := parseName(name, tempSuffix); ok {
			is.temps = append(is.temps, n)
		}
	}
	slices.Sort(is.segments)
	slices.Sort(is.spares)
	slices.Sort(is.temps)
	return is, nil
}

// open opens a segment and reads its header.
func (f *files) open(number uint64) (*segment, error) {
	name := segmentName(number, segmentSuffix)
	file, err := f.fs.OpenReadWrite(f.path(name), category)
	if err != nil {
		return nil, errors.Wrapf(err, "raft log: open segment %d", number)
	}
	h, err := readHeader(file, name)
	if err == nil && h.number != number {
		err = &Corrupt{File: name, What: errors.Errorf("the header names segment %d", h.number).Error()}
	}
	if err != nil {
		_ = file.Close() // read-only so far
		return nil, err
	}
	return &segment{segmentHeader: h, name: name, file: file}, nil
}

func readHeader(file vfs.File, name string) (segmentHeader, error) {
	info, err := file.Stat()
	if err != nil {
		return segmentHeader{}, errors.Wrapf(err, "raft log: size of %s", name)
	}
	if info.Size() < blockBytes {
		return segmentHeader{}, &Corrupt{File: name, What: "the file is too short for a segment"}
	}
	b := make([]byte, segmentHeaderBytes)
	if _, err := file.ReadAt(b, 0); err != nil {
		return segmentHeader{}, errors.Wrapf(err, "raft log: read %s", name)
	}
	h, err := decodeSegmentHeader(name, b)
	if err == nil && info.Size() < h.size {
		err = &Corrupt{File: name, Offset: info.Size(), What: "the file was cut short"}
	}
	return h, err
}
