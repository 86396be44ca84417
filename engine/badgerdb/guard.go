package badgerdb

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
)

// Every read passes a guard. It verifies a table from before the start when a read first reaches
// its keys, and it fails the reads that known damage may affect. A table that this process has
// written is trusted until the scrubber (scrub.go) or a verified read (verify.go) finds damage.

// guard returns *engine.Corrupt if a suspect has damage that may affect a read of some keys.
func (e *Engine) guard(keys span) error {
	list := e.suspects.list.Load()
	if list == nil {
		return nil
	}

	for _, level := range list.unverified {
		for _, t := range level[searchTables(level, keys.first):] {
			if bytes.Compare(t.first, keys.last) > 0 {
				break
			}
			if err := e.verifyOnce(t); err != nil {
				return err
			}
		}
	}

	for _, d := range e.suspects.current().damaged { // with what was found just now
		if !d.overlaps(keys) {
			continue
		}
		if err := e.recheck(d); err != nil {
			return err
		}
	}
	return nil
}

func (e *Engine) verifyOnce(t *unverifiedTable) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.verified {
		return nil
	}

	err := e.verifyTable(t.id, t.span)
	t.verified = err == nil
	return err
}

// verifyTable reads a whole table, and lists its damage in place of the table. Damage is no error
// here, because it affects only the reads near it.
func (e *Engine) verifyTable(id uint64, keys span) error {
	err := e.findDamage(id, keys, nil, nil)
	if err != nil && !errors.As(err, new(*engine.Corrupt)) {
		return err
	}

	// The table may be gone, and its damage copied.
	if err := e.checkCompactions(); err != nil {
		return err
	}
	e.suspects.removeUnverified(id)
	return nil
}

// recheck reads damaged blocks again. They stop being suspects when their rows have been deleted
// (cleared.go), or their table has been dropped.
func (e *Engine) recheck(d damage) error {
	err := e.withTable(d.table, func(t tableFile) error { return t.check(d.blocks) })
	if err := cmp.Or(err, e.checkCompactions()); err != nil {
		return err
	}
	e.suspects.removeDamage(d)
	return nil
}

// guardCompactions is called after Badger has chosen the tables for a read. A compaction of a
// damaged block may drop the whole rest of the table, and its output is in use a moment before the
// engine learns of it. So while damage is known, reads do not wait for that news.
func (e *Engine) guardCompactions() error {
	if list := e.suspects.list.Load(); list == nil || len(list.damaged) == 0 {
		return nil
	}
	return e.checkCompactions()
}

// DamagedRanges returns the ranges in which reads fail because of damage that the engine has found.
// It does not read the disk.
func (e *Engine) DamagedRanges() (ranges []engine.Range) {
	for _, d := range e.suspects.current().damaged {
		for _, cf := range engine.CFs {
			if byte(cf) < d.first[0] || byte(cf) > d.last[0] {
				continue
			}

			r := engine.Range{CF: cf}
			if byte(cf) == d.first[0] {
				r.From = slices.Clone(d.first[1:])
			}
			if byte(cf) == d.last[0] {
				r.To = base.NextKey(d.last[1:])
			}
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// iteratorGuard remembers how far an iteration may go without another call of guard. The bounds are
// no measure for that: a scan of ten rows may have a whole family within them.
type iteratorGuard struct {
	current *atomic.Pointer[suspectList] // the engine's list

	origin []byte       // the key of the last seek
	list   *suspectList // for which limit holds
	limit  []byte       // where the next suspect begins; nil: there is none
}

// reach reports whether the iteration can be trusted up to a stored key, and sets it.err if not.
// It runs for every entry, and is short enough to be inlined.
func (it *iterator) reach(key []byte) bool {
	return it.guard.current.Load() == nil || it.reachAmongSuspects(key)
}

func (it *iterator) reachAmongSuspects(key []byte) bool {
	e, g, reverse := it.snapshot.engine, &it.guard, it.opts.Reverse
	list := e.suspects.list.Load()
	if list == nil || list == g.list && (g.limit == nil || precedes(key, g.limit, reverse)) || it.snapshot.unguarded {
		return true
	}

	passed := span{g.origin, key}
	if reverse {
		passed = span{key, g.origin}
	}
	if err := cmp.Or(e.guard(passed), e.guardCompactions()); err != nil {
		it.err = err
		return false
	}
	g.list, g.limit = list, list.next(key, reverse)
	return true
}

// unguarded is an engine whose iterators read through damage. Only DeleteRange uses it.
type unguarded struct{ *Engine }

func (u unguarded) Snapshot() engine.Snapshot {
	view := u.Engine.Snapshot()
	if s, ok := view.(*snapshot); ok {
		s.unguarded = true
	}
	return view
}

// deleteRows deletes the rows of a range that were written up to a sequence number.
//
// That is how a damaged replica is removed, so it must not stop at damage. But the damage must be
// harmless afterwards (isCleared). If it is not, it may have hidden any row of the range from the
// deletion, also far from the damaged block, and the engine fails.
func (e *Engine) deleteRows(cf engine.CF, from, to []byte, upTo uint64) (uint64, error) {
	seq, err := engine.DeleteByKey(e, cf, from, to)
	if !errors.As(err, new(*engine.Corrupt)) {
		return seq, err
	}

	seq, err = engine.DeleteByKey(unguarded{e}, cf, from, to)
	if err == nil {
		e.cleared.add(cf, from, to, upTo)
		err = e.verifyRange(bounds(nil, cf, engine.IterOptions{Lower: from, Upper: to}))
	}
	if err != nil {
		return 0, e.fail(fmt.Errorf("damaged rows cannot be deleted; replace this store: %w", err))
	}
	return seq, e.recheckAll()
}

// recheckAll removes the damage that has become harmless from the suspects.
func (e *Engine) recheckAll() error {
	for _, d := range e.suspects.current().damaged {
		if err := e.recheck(d); err != nil && !errors.As(err, new(*engine.Corrupt)) {
			return err
		}
	}
	return nil
}
