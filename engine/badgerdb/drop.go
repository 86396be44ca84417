package badgerdb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
)

// A table in which all rows are deleted can be removed without being read, and without any free
// disk space. Badger does that in DropPrefix, if the table's keys share a dropped prefix. It also
// rewrites the tables at the edges of the prefix, and compacts level 0. All reads and writes wait
// meanwhile, and open views lose the rows, so a prefix must be empty for every view.

// mostPrefixes bounds one call of DropPrefix, which compares every key with each prefix.
const mostPrefixes = 32

// deadPrefixes returns stored prefixes without a live row that hold whole tables, and the size of
// those tables.
func (e *Engine) deadPrefixes() (prefixes [][]byte, size int64, err error) {
	sizes, tables := map[string]int64{}, e.db.Tables()
	slices.SortFunc(tables, func(a, b badger.TableInfo) int { return y.CompareKeys(a.Left, b.Left) })
	var runs []engine.Range
	for _, t := range tables {
		left, right := y.ParseKey(t.Left), y.ParseKey(t.Right)
		cf := engine.CF(left[0])
		if left[0] != right[0] || !cf.Valid() || t.Level == 0 {
			continue
		}
		run, ok, err := e.learnRun(cf, left[1:], right[1:])
		if err != nil {
			return nil, 0, err
		}
		if !ok {
			continue
		}
		if prefix := shortestPrefix(left, run); prefix != nil && bytes.HasPrefix(right, prefix) {
			sizes[string(prefix)] += int64(t.OnDiskSize)
		}
		if !slices.ContainsFunc(runs, run.Equal) {
			runs = append(runs, run)
		}
		if len(runs) == mostEmptied { // the next run would displace the first
			break
		}
	}
	largest := slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Compare(sizes[b], sizes[a]) })
	for _, prefix := range largest[:min(len(largest), mostPrefixes)] {
		if e.canDrop([]byte(prefix), newestRows) {
			prefixes, size = append(prefixes, []byte(prefix)), size+sizes[prefix]
		}
	}
	return prefixes, size, nil
}

// shortestPrefix returns the shortest prefix of a stored key whose keys all lie in run, or nil.
func shortestPrefix(stored []byte, run engine.Range) []byte {
	for n := 1; n <= len(stored); n++ {
		if prefix := stored[1:n]; run.Contains(prefix) && (len(run.To) == 0 || !bytes.HasPrefix(run.To, prefix)) {
			return stored[:n:n]
		}
	}
	return nil
}

// drainTime is for how long new iterators may be held back.
const drainTime = 500 * time.Millisecond

// dropDead removes the tables within those of the prefixes that are empty for every view.
func (e *Engine) dropDead(ctx context.Context, prefixes [][]byte) error {
	for _, prefix := range prefixes {
		if err := e.verifyRange(prefix, base.PrefixEnd(prefix)); err != nil { // damage may hide live rows
			return err
		}
	}
	if err := e.checkDropInput(prefixes); err != nil { // found later, damage would fail the engine
		return err
	}
	e.reclaimer.dropping.Store(true)
	defer e.reclaimer.dropping.Store(false)

	// DropPrefix would wait for the memtables and the compactors while it blocks everybody.
	if _, err := e.writeMemtables(ctx); err != nil && !errors.As(err, new(*engine.NoRoom)) {
		return err
	}
	if err := e.steer(ctx); err != nil {
		return err
	}
	defer e.endSteering()
	if err := e.awaitCompactions(); err != nil {
		return err
	}

	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.stopped(); err != nil {
		return err
	}
	floor := e.floor()
	prefixes = slices.DeleteFunc(prefixes, func(p []byte) bool { return !e.canDrop(p, floor) })
	if len(prefixes) == 0 {
		return nil
	}
	if dropped, edges, top := e.planDrop(prefixes); e.mustFit(sizeOf(edges)+sizeOf(top)) != nil {
		// The deeper levels come first, so level 0 can use the space of their dropped tables,
		// unless an iterator keeps the files. Its reader could not go on to close it.
		if err := e.mustFit(sizeOf(edges) + max(0, sizeOf(top)-sizeOf(dropped))); err != nil {
			return err
		}
		reopen, drained := e.iterators.drain(drainTime)
		defer reopen()
		if !drained {
			return e.noRoom()
		}
	}
	e.discardUpTo(floor)
	before := sizeOf(e.db.Tables())
	if err := e.dropPrefixes(prefixes); err != nil {
		return e.fail(cause(err))
	}
	e.deleted.forget(before - sizeOf(e.db.Tables()))
	return nil
}

// checkDropInput checks the tables that DropPrefix may rewrite.
func (e *Engine) checkDropInput(prefixes [][]byte) error {
	_, edges, top := e.planDrop(prefixes)
	for _, t := range append(edges, top...) {
		if err := e.checkTable(t.ID); err != nil {
			return err
		}
	}
	return nil
}

// canDrop reports whether dropping a prefix changes nothing for the views as of seq and later.
func (e *Engine) canDrop(prefix []byte, seq uint64) bool {
	return e.emptied.covers(engine.CF(prefix[0]), prefix[1:], base.PrefixEnd(prefix[1:]), seq) && !e.extendsKey(prefix)
}

// extendsKey reports whether a proper prefix of a prefix is the key of any entry. DropPrefix
// compares prefixes with keys that end in their versions. So it may drop the row "a" along with the
// prefix "a\xff", and overlook the prefix "ab" in a table that begins with the row "a".
func (e *Engine) extendsKey(prefix []byte) (extends bool) {
	var damage error
	defer func() { extends = extends || damage != nil }()
	defer notePanic(&damage)
	it := e.db.NewTransactionAt(math.MaxUint64, false).NewIterator(badger.IteratorOptions{Prefix: prefix[:1], AllVersions: true})
	defer it.Close()
	for n := 1; n < len(prefix); n++ {
		if it.Seek(prefix[:n]); it.Valid() && bytes.Equal(it.Item().Key(), prefix[:n]) {
			return true
		}
	}
	return false
}

// planDrop returns the tables that DropPrefix removes, those that it may rewrite at the edges of
// the prefixes, and those that its compaction of level 0 may read.
func (e *Engine) planDrop(prefixes [][]byte) (dropped, edges, top []badger.TableInfo) {
	var rest []badger.TableInfo
	for _, t := range e.db.Tables() {
		within := func(p []byte) bool {
			return bytes.HasPrefix(y.ParseKey(t.Left), p) && bytes.HasPrefix(y.ParseKey(t.Right), p)
		}
		if t.Level > 0 && slices.ContainsFunc(prefixes, within) {
			dropped = append(dropped, t)
			continue
		}
		rest = append(rest, t)
		if t.Level > 0 && slices.ContainsFunc(prefixes, func(p []byte) bool { return overlaps(t, p, base.PrefixEnd(p)) }) {
			edges = append(edges, t)
		}
	}
	return dropped, edges, e.level0Input(rest)
}

// prefixLife is how long the entry lives that makes DropPrefix accept a prefix.
const prefixLife = 10 * time.Second

// dropPrefixes writes all memtables as tables, and removes the entries with the prefixes.
// DropPrefix ignores a prefix without a live row, so each gets an entry that only Badger takes for
// one (isDeleted), and that expires by itself if the process dies. The scratch key ensures that
// there is something to drop.
// REQUIRES: writing is held, and so is steering unless the database is new.
func (e *Engine) dropPrefixes(prefixes [][]byte) error {
	last := e.last.Load()
	e.brake.Observe(last, 0) // writers wait until compactions have ended
	if err := e.inputs.freeze(); err != nil {
		e.condemn(err)
		return err
	}
	defer e.inputs.thaw()
	all := append(slices.Clone(prefixes), scratchKey)
	if err := e.checkDropInput(all); err != nil {
		return err
	}
	if err := e.syncApart(); err != nil {
		return err
	}
	for _, prefix := range prefixes {
		if _, err := e.writeOwn(last, e.appendAnchor(nil), badger.NewEntry(prefix, nil).WithTTL(prefixLife)); err != nil {
			return err
		}
	}
	if _, err := e.writeOwn(last, e.appendAnchor(nil), badger.NewEntry(scratchKey, nil)); err != nil {
		return err
	}
	e.room.free() // for the table that is written now
	if err := e.db.DropPrefix(all...); err != nil {
		return err
	}
	e.memtable.held, e.memtable.apart = filling{}, 0
	if err := e.room.wrote(0); err != nil {
		return err
	}
	return cmp.Or(e.refusal(), e.observe())
}
