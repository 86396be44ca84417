package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Scan is a read of a range. Forward it covers [Start, End). Backward it covers
// [End, Start) from the upper bound down. An empty bound is the region's.
type Scan struct {
	Start, End []byte
	Limit      uint32
	Reverse    bool
	KeyOnly    bool
	Step       uint32 // returns every Step-th key and ignores locks; 0 and 1 return every key
	Bytes      int    // if not 0, the scan ends with the row that brings its keys and values to this size
	Verify     bool   // fail if damage may have hidden rows; see engine.Verify
	Deletions  bool   // report Page.DeletedAt, as Verify does
	Heads      bool   // values may be cut to mvcc.HeadBytes
	Skip       uint64 // up to so many of the first rows are only counted
}

// Scan returns up to Limit rows, and fewer only if the region has no more, or they have reached
// Bytes. A locked key counts as a row. A scan must begin inside the region; see request.CheckBegin.
func (kv *KV) Scan(ctx context.Context, ref region.Ref, r Read, s Scan) ([]Pair, error) {
	page, err := kv.ScanPage(ctx, ref, r, s)
	return page.Pairs, err
}

// Page is the result of a scan.
type Page struct {
	Pairs   []Pair
	Skipped uint64

	// DeletedAt is the time of a range deletion after the read's that may have taken rows from the
	// page, or 0. Only a scan with Verify or Deletions looks for one.
	DeletedAt uint64
}

// ScanPage is like Scan, but returns more than the rows.
func (kv *KV) ScanPage(ctx context.Context, ref region.Ref, r Read, s Scan) (Page, error) {
	if err := kv.limits.CheckScan(s.Limit); err != nil {
		return Page{}, err
	}

	var furthest []byte
	for vain := 0; ; {
		attempt := &scanAttempt{scans: &kv.slowScans, at: r.At, mayWait: vain < maxVainWaits}
		page, err := kv.scanOnce(ctx, ref, r, s, attempt)
		if !errors.Is(err, errScanWaits) {
			return page, err
		}

		if furthest == nil || s.before(furthest, attempt.reached) {
			furthest = attempt.reached
		} else {
			vain++
		}
		if err := attempt.retry.Wait(ctx); err != nil {
			return Page{}, err
		}
	}
}

func (kv *KV) scanOnce(ctx context.Context, ref region.Ref, r Read, s Scan, attempt *scanAttempt) (Page, error) {
	defer attempt.release() // last, so that the waiting scans see the new runs

	lower, upper := s.Start, s.End
	if s.Reverse {
		lower, upper = upper, lower
	}
	if s.Step > 1 {
		ref = onLeader(ref) // it ignores locks, and only the leader has surely applied their commits
	}

	var runs mvcc.DeletedRuns
	if kv.beginScan != nil && !s.Verify { // a copy must depend on nothing but the verified rows
		var end func()
		from, to := encodeBound(lower), encodeBound(upper)
		runs, end = kv.beginScan(from, to, r.At, kv.recentTime(from, to, r.At))
		defer end()
		attempt.remembers = runs.Remembers()
	}

	v, err := kv.viewOfRange(ctx, ref, r.At, lower, upper)
	if err != nil {
		return Page{}, err
	}
	defer v.Close()
	if err := v.reaches(r.At); err != nil {
		return Page{}, err
	}
	if err := request.CheckBegin(v.view.Region(), encodeBound(s.Start), s.Reverse); err != nil {
		return Page{}, err
	}
	from, to, empty := v.clip(lower, upper)
	if empty || s.Limit == 0 {
		return Page{}, nil
	}
	attempt.keys = engine.Range{From: from, To: to}
	w := scanner{view: v, read: r, scan: s, runs: runs, attempt: attempt, size: kv.answer(&r)}
	if s.Step > 1 {
		w.read.ReadCommitted = true
	}
	if s.Verify {
		w.read.Current = false // a copy has all keys with their deadlines
	}
	defer w.size.Done()
	pairs, err := w.run(from, to)
	if err == nil && w.overdue != nil {
		return Page{}, w.overdue
	}
	if err == nil && (s.Verify || s.Deletions) {
		from, to = w.covered(from, to)
		if s.Verify {
			if err := w.verify(from, to); err != nil {
				return Page{}, err
			}
		}
		return Page{Pairs: pairs, Skipped: w.skipped, DeletedAt: kv.deletedAfter(v.view, from, to, r.At)}, nil
	}
	if _, large := err.(*request.TooLarge); large {
		err = errors.WithMessagef(err, "scan with a batch size of %d (SetScanBatchSize in client-go)", s.Limit)
	}
	return Page{Pairs: pairs, Skipped: w.skipped}, err
}

// recentTime returns the timestamp of a scan of encoded keys, or for Newest a recent one.
func (kv *KV) recentTime(from, to []byte, at uint64) uint64 {
	if at == percolator.Newest {
		return kv.maxTS.of(from, to)
	}
	return at
}

// clip encodes bounds that users gave and cuts them to the region.
func (v *View) clip(lower, upper []byte) (from, to []byte, empty bool) {
	return request.Clip(v.view.Region(), encodeBound(lower), encodeBound(upper))
}

func encodeBound(key []byte) []byte {
	if len(key) == 0 {
		return nil
	}
	return mvcc.EncodeKey(key)
}

// scanner merges two sorted sequences: keys with versions and keys with locks.
type scanner struct {
	view    *View
	read    Read
	scan    Scan
	runs    mvcc.DeletedRuns // may be nil
	attempt *scanAttempt

	versions *mvcc.Cursor

	skipped uint64
	pairs   []Pair
	size    request.Answer
	slab    request.Slab
	seen    uint32 // keys that Step counts
	bytes   int    // of the keys and values in pairs
	overdue error  // fails the scan once the page is complete
}

func (w *scanner) run(from, to []byte) (pairs []Pair, err error) {
	locks := w.view.lockedKeys(&w.read, from, to, w.scan.Reverse)
	defer locks.close()
	versions := w.cursor(from, to)
	w.versions = versions
	defer func() {
		_ = versions.Close() // the reads have reported their errors
		if err == nil && versions.Err() != nil {
			pairs, err = nil, versions.Err()
		}
	}()

	locked, err := locks.next()
	var key []byte // of the next version, nil after the last
	var version mvcc.Version
	for wanted := true; err == nil && !w.full(); {
		if wanted {
			if key = nil; versions.Next() {
				key, version = versions.Key()
			} else if err = versions.Err(); err != nil {
				break
			}
		}
		wanted = false
		switch {
		case locked != nil && (key == nil || !w.scan.before(key, locked)):
			var handled bool
			if handled, err = w.addLocked(locked); err != nil {
				break
			}
			wanted = handled && bytes.Equal(key, locked)
			locked, err = locks.next()
		case key == nil:
			return w.pairs, nil
		default:
			wanted = true
			err = w.visit(key, version)
		}
	}
	if err != nil {
		return nil, err
	}
	return w.pairs, nil
}

// visit handles the version that a key has at the time of the read.
func (w *scanner) visit(stored []byte, v mvcc.Version) error {
	switch {
	case w.read.NewestOnly && v.Commit > w.read.At:
		return w.read.outdated(storedKey(stored).User, v.Start, v.Commit)
	case v.Kind == mvcc.Put:
		w.attempt.passLive()
		if err := w.checkOverdue(stored, v.Deadline); err != nil {
			return err
		}
		return w.addVersion(stored, v)
	case w.runs != nil:
		return w.attempt.passDeleted(stored)
	}
	return nil
}

// checkOverdue is like View.checkOverdue, but leaves the error Overdue in w.overdue.
func (w *scanner) checkOverdue(stored []byte, deadline uint64) error {
	if deadline == 0 {
		return nil
	}
	err := w.view.checkOverdue(&w.read, stored, deadline)
	if isWait(err) {
		w.overdue, err = err, nil
	}
	return err
}

func (w *scanner) cursor(from, to []byte) *mvcc.Cursor {
	if w.runs == nil {
		return mvcc.NewCursor(w.view.view, from, to, w.read.horizon(), w.scan.Reverse)
	}
	return mvcc.NewSkippingCursor(w.view.view, from, to, w.read.horizon(), w.scan.Reverse, w.runs)
}

// covered returns the part of [from, to) that the scan has passed. If a page were checked beyond
// that, it would cost as much as its region.
func (w *scanner) covered(from, to []byte) (_, _ []byte) {
	if w.full() {
		last := mvcc.EncodeKey(w.pairs[len(w.pairs)-1].Key)
		if w.scan.Reverse {
			from = last
		} else {
			to = mvcc.After(last)
		}
	}
	return from, to
}

// verify fails if damage may have hidden versions or locks from the scan of [from, to). A hidden long
// value has already failed the scan.
func (w *scanner) verify(from, to []byte) error {
	if err := engine.Verify(w.view.view, engine.Lock, from, to); err != nil {
		return err
	}
	return engine.Verify(w.view.view, engine.Write, from, to)
}

func (w *scanner) full() bool {
	return uint32(len(w.pairs)) >= w.scan.Limit || w.scan.Bytes > 0 && w.bytes >= w.scan.Bytes
}

// before reports whether a comes before b in the order of the scan.
func (s *Scan) before(a, b []byte) bool {
	if s.Reverse {
		a, b = b, a
	}
	return bytes.Compare(a, b) < 0
}

// addLocked looks at the lock of a key in the view, and adds the row that it makes.
// handled is false when the key's version counts, as if there were no lock.
func (w *scanner) addLocked(stored []byte) (handled bool, err error) {
	reader := w.view.over()
	lock, found, err := reader.Lock(stored)
	if err != nil || !found {
		return false, err
	}
	user, ok := mvcc.DecodeKey(stored)
	if !ok {
		return false, &engine.Corrupt{Where: engine.Lock.String(), What: "a lock's key is not encoded"}
	}
	switch w.read.meets(user, &lock) {
	case blocked:
		return true, w.add(Pair{Key: user, Locked: &percolator.Locked{Key: user, Lock: lock}})
	case outdates:
		return true, w.read.outdated(user, lock.Start, 0)
	case through:
		if lock.Kind == mvcc.Delete {
			return true, nil
		}
		if err := w.checkOverdue(stored, lock.Deadline); err != nil {
			return true, err
		}
		p := Pair{Key: user, Deadline: lock.Deadline}
		if !w.scan.KeyOnly {
			if p.Value, err = reader.LockedValue(stored, lock); err != nil {
				return true, err
			}
		}
		return true, w.add(p)
	case ignored:
	}
	return false, nil
}

func (w *scanner) addVersion(stored []byte, v mvcc.Version) error {
	if w.scan.Step > 1 {
		if w.seen++; (w.seen-1)%w.scan.Step != 0 {
			return nil
		}
	}
	if w.skipped < w.scan.Skip && len(w.pairs) == 0 {
		w.skipped++
		return nil
	}

	user, ok := mvcc.AppendDecoded(w.slab.Take(len(stored))[:0], stored)
	if !ok {
		return &engine.Corrupt{Where: engine.Write.String(), What: "a version's key is not encoded"}
	}
	p := Pair{Key: user, Commit: v.Commit, Deadline: v.Deadline}
	switch {
	case w.scan.KeyOnly:
	case w.scan.Heads && len(v.Value) >= mvcc.HeadBytes:
		p.Value = w.slab.Copy(v.Value[:mvcc.HeadBytes])
	case v.Long:
		value, err := w.versions.Value()
		if err != nil {
			return err
		}
		if w.scan.Heads {
			value = value[:mvcc.HeadBytes]
		}
		p.Value = bytes.Clone(value)
	default:
		p.Value = w.slab.Copy(v.Value)
	}
	return w.add(p)
}

// quickRows is the length up to which an answer quadruples its capacity; append alone would copy it
// a dozen times. Beyond it, unused capacity would take too much memory.
const quickRows = 16 << 10

func (w *scanner) add(p Pair) error {
	if err := addPair(&w.size, &p); err != nil {
		return err
	}
	if n := uint32(len(w.pairs)); len(w.pairs) == cap(w.pairs) && n < quickRows {
		w.pairs = slices.Grow(w.pairs, int(min(3*n+16, w.scan.Limit-n)))
	}
	w.pairs, w.bytes = append(w.pairs, p), w.bytes+len(p.Key)+len(p.Value)
	return nil
}
