package worker

import (
	"bytes"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// SplitLimits define when a region is too large, and the size of its parts.
type SplitLimits struct {
	SplitBytes, MaxBytes uint64 // the size of a part, and the size at which a region is split
	SplitKeys, MaxKeys   uint64
	BatchKeys            int // the most split keys of one scan
}

// SplitPolicy selects how Measure chooses split keys.
type SplitPolicy uint8

// The policies.
const (
	SplitWhenTooLarge SplitPolicy = iota // into parts of the limits' size, if it exceeds them
	SplitInHalf                          // into two parts of about equal size, regardless of the limits
)

// Measured is the result of a region's scan.
type Measured struct {
	Bytes, Keys uint64   // of the rows seen: all of the region's unless Partial
	Partial     bool     // the scan ended early: the size is a lower bound
	SplitKeys   [][]byte // empty if the region needs no split
	HeavyKeys   uint64   // no fewer of the rows seen hold half of their bytes
}

// Measure scans a region and returns its size and split keys. The scan ends early if the
// region needs more than l.BatchKeys split keys. align moves the key of a transaction's row
// back to where all rows of its user key begin; raw keys stay as they are. stop is as in
// engine.IterOptions.
func Measure(stop func() error, view engine.Snapshot, r *metapb.Region, l SplitLimits, p SplitPolicy, align func([]byte) []byte) (Measured, error) {
	w := rows{view: view}
	defer w.close()
	w.open(engine.IterOptions{Lower: r.StartKey, Upper: r.EndKey, Stop: stop})
	var f finder = &sizeFinder{limits: l, last: r.StartKey}
	if p == SplitInHalf {
		f = &halfFinder{start: r.StartKey, step: 1}
	}
	m := Measured{}
	var sizes rowSizes
	for w.next() {
		key, size, err := w.row()
		if err != nil {
			return Measured{}, errors.Wrapf(err, "region %d: measure it", r.Id)
		}
		boundary := key
		if w.family() != engine.Raw && align != nil {
			boundary = align(key)
		}
		if m.Partial = f.row(boundary, size); m.Partial {
			break
		}
		m.Bytes, m.Keys = m.Bytes+size, m.Keys+1
		sizes.add(size)
	}
	if err := w.err(); err != nil {
		return Measured{}, errors.Wrapf(err, "region %d: measure it", r.Id)
	}
	m.SplitKeys, m.HeavyKeys = f.found(m), sizes.fewestFor(m.Bytes/2)
	return m, nil
}

// finder chooses split keys during a scan.
type finder interface {
	// row takes the next row's size, and the key at which a part that begins with the row
	// would start. It reports whether the scan can end.
	row(boundary []byte, size uint64) (enough bool)
	// found returns the split keys, after the last row.
	found(Measured) [][]byte
}

// sizeFinder splits a region that is too large into parts of about the same size.
type sizeFinder struct {
	limits       SplitLimits
	last         []byte // where the part under way begins
	part, before part   // the part under way, and the one before it
	keys         [][]byte
}

type part struct{ bytes, keys uint64 }

func (f *sizeFinder) row(boundary []byte, size uint64) (enough bool) {
	full := f.part.bytes >= f.limits.SplitBytes || f.part.keys >= f.limits.SplitKeys
	if full && bytes.Compare(boundary, f.last) > 0 {
		if len(f.keys) == f.limits.BatchKeys {
			return true
		}
		f.last = slices.Clone(boundary)
		f.keys = append(f.keys, f.last)
		f.before, f.part = f.part, part{}
	}
	f.part.bytes, f.part.keys = f.part.bytes+size, f.part.keys+1
	return false
}

func (f *sizeFinder) found(m Measured) [][]byte {
	switch {
	case m.Partial:
		return f.keys
	case f.fits(m.Bytes, m.Keys):
		return nil
	case f.fits(f.before.bytes+f.part.bytes, f.before.keys+f.part.keys):
		return f.keys[:len(f.keys)-1] // the rest stays with the part before it
	}
	return f.keys
}

func (f *sizeFinder) fits(bytes, keys uint64) bool {
	return bytes < f.limits.MaxBytes && keys < f.limits.MaxKeys
}

// halfFinder splits a region in the middle, which is known only when all of it has been
// seen. It remembers boundaries at about equal distances, and doubles the distance whenever
// there are too many.
type halfFinder struct {
	start  []byte
	step   uint64 // bytes between two marks, at least
	bytes  uint64 // before the next row
	marked []mark
}

// mark is a possible boundary and the bytes before it.
type mark struct {
	key    []byte
	before uint64
}

// maxMarks bounds the memory, and the error: the cut is within 1/(maxMarks/2) of the middle.
const maxMarks = 128

func (f *halfFinder) row(boundary []byte, size uint64) (enough bool) {
	last := mark{key: f.start}
	if n := len(f.marked); n > 0 {
		last = f.marked[n-1]
	}
	if f.bytes >= last.before+f.step && bytes.Compare(boundary, last.key) > 0 {
		f.marked = append(f.marked, mark{slices.Clone(boundary), f.bytes})
	}
	if len(f.marked) > maxMarks {
		f.thin()
	}
	f.bytes += size
	return false
}

// thin keeps every second mark.
func (f *halfFinder) thin() {
	kept := f.marked[:0]
	for i := 1; i < len(f.marked); i += 2 {
		kept = append(kept, f.marked[i])
	}
	f.marked = kept
	f.step = max(2*f.step, f.bytes/maxMarks)
}

func (f *halfFinder) found(m Measured) [][]byte {
	if len(f.marked) == 0 {
		return nil
	}
	off := func(k mark) uint64 { return max(2*k.before, m.Bytes) - min(2*k.before, m.Bytes) }
	best := slices.MinFunc(f.marked, func(a, b mark) int {
		switch {
		case off(a) < off(b):
			return -1
		case off(a) > off(b):
			return 1
		}
		return 0
	})
	return [][]byte{best.key}
}

// rows scans the clients' column families as one, in key order. It skips locks: they are
// short-lived, and the scan would have to step over all the deleted ones.
type rows struct {
	view     engine.Snapshot
	families []family
	at       int // the family of the current row
	begun    bool
}

type family struct {
	cf engine.CF
	it engine.Iterator
	ok bool // the iterator is at a row
}

func (w *rows) open(o engine.IterOptions) {
	for _, cf := range engine.CFs {
		if cf != engine.Local && cf != engine.Lock {
			w.families = append(w.families, family{cf: cf, it: w.view.Iterator(cf, o)})
		}
	}
}

// next advances to the next row. It returns false at the end or after an error.
func (w *rows) next() bool {
	if w.begun {
		f := &w.families[w.at]
		f.ok = f.it.Next()
	} else {
		for i := range w.families {
			w.families[i].ok = w.families[i].it.First()
		}
		w.begun = true
	}
	w.at = -1
	for i := range w.families {
		f := &w.families[i]
		if f.ok && (w.at < 0 || bytes.Compare(f.it.Key(), w.families[w.at].it.Key()) < 0) {
			w.at = i
		}
	}
	return w.at >= 0 && w.err() == nil
}

func (w *rows) family() engine.CF { return w.families[w.at].cf }

// row returns the key, valid until next, and the size of the row.
func (w *rows) row() (key []byte, size uint64, err error) {
	it := w.families[w.at].it
	length, err := it.ValueLen()
	return it.Key(), uint64(len(it.Key()) + length), err
}

func (w *rows) err() error {
	for i := range w.families {
		if err := w.families[i].it.Err(); err != nil {
			return err
		}
	}
	return nil
}

func (w *rows) close() {
	for i := range w.families {
		_ = w.families[i].it.Close() // Err has reported any failure
	}
}
