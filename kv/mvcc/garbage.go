package mvcc

import (
	"bytes"

	"github.com/flotillakv/flotilla/engine"
)

// Never is the time at which a row becomes garbage if only a later write can make it so.
const Never = ^uint64(0)

// garbageBytes bounds the keys of one batch of deletions.
const garbageBytes = 256 << 10

// Garbage finds the rows that no read at or above a safe point can see, and that no
// transaction that began after it needs. For each key these are, in the order of deletion:
//
//  1. the versions older than the newest one at or below the safe point, each together with
//     its long value;
//  2. that newest version, if it is a deletion;
//  3. the marks of transactions that were rolled back and began at or below the safe point,
//     and of those that only locked the key and committed at or below it;
//  4. the front row, if both of its times are at or below the safe point.
//
// A batch may end anywhere in this order. A deletion hides the versions under it until they are
// gone, and the front row leads to the marks until they are gone. A long value is deleted only
// with its version, so that of a lock or of a kept version stays.
type Garbage struct {
	reader *Reader
	it     engine.Iterator // the reader's
	valid  bool            // it is at a row
	safe   uint64
	limit  int

	// first and last are the keys whose deletion marker or front row has been deleted.
	first, last string

	Read int    // rows visited
	Next uint64 // no kept row of the finished keys is garbage at an earlier safe point
}

// Progress is the position of a collection within one key. A later batch continues from it,
// because an engine may have to step over each row that the earlier batches have deleted.
type Progress struct {
	Key []byte // encoded

	marks bool   // the versions are done
	last  uint64 // time of the last row that was deleted in this stage; 0 if there is none
}

// Garbage returns a collector over the reader's keys, for one batch of about limit rows. The
// reader must not be used for anything else.
func (r *Reader) Garbage(safe uint64, limit int) *Garbage {
	g := &Garbage{reader: r, it: r.iterator(), safe: min(safe, frontTime-1), limit: limit, Next: Never}
	g.valid = g.it.First()
	return g
}

// Key returns the first key after those that Collect has finished, or nil at the end.
func (g *Garbage) Key() ([]byte, error) {
	if !g.valid {
		return nil, g.it.Err()
	}
	key, _, ok := splitVersion(g.it.Key())
	if !ok {
		return nil, corrupt(engine.Write, "a row's key of %d bytes is too short", len(g.it.Key()))
	}
	return bytes.Clone(key), nil
}

// Collect adds the deletions of one key to w, and reports whether the key is finished. If it is
// not, the batch is full, and p is valid once w has been written. Keys must come in order.
func (g *Garbage) Collect(w *Writes, p *Progress) (done bool, err error) {
	if g.valid && bytes.Compare(g.it.Key(), p.Key) < 0 {
		g.valid = g.it.Seek(p.Key)
	}
	var front Front
	at, ok := g.row(p.Key)
	hasFront := ok && at == frontTime
	if hasFront {
		stored, err := g.it.Value()
		if err != nil {
			return false, err
		}
		if front, err = decodeFront(g.it.Key(), stored); err != nil {
			return false, err
		}
	}
	if !p.marks {
		if hasFront {
			g.step()
		}
		if done, err := g.versions(w, p); !done || err != nil {
			return false, err
		}
		p.marks, p.last = true, 0
	}
	if !hasFront { // so the key has no marks
		return true, g.it.Err()
	}
	if done, err := g.marks(w, p); !done || err != nil {
		return false, err
	}
	if newest := max(front.RolledBack, front.Locked); newest > g.safe {
		g.later(newest)
	} else {
		g.deleteTop(w, p.Key, frontTime)
	}
	return true, nil
}

// versions collects the versions of a key, starting at the newest.
func (g *Garbage) versions(w *Writes, p *Progress) (done bool, err error) {
	visible, found, err := g.visible(p.Key)
	if !found || err != nil {
		return err == nil, err
	}
	if p.last == 0 {
		g.step()
	} else {
		g.valid = g.it.Seek(versionKey(p.Key, p.last-1))
	}
	for ; ; g.step() {
		v, found, err := g.reader.versionHere(p.Key, g.valid)
		if err != nil || found && g.Full(w) {
			return false, err
		}
		if !found {
			break
		}
		g.delete(w, engine.Write, p.Key, v.Commit)
		if v.Long {
			g.delete(w, engine.Default, p.Key, v.Start)
		}
		p.last = v.Commit
	}
	if visible.Kind == Delete {
		g.deleteTop(w, p.Key, visible.Commit)
	}
	return true, nil
}

// visible goes to the version that a read at the safe point sees. It notes when the newer
// versions on the way will leave garbage.
func (g *Garbage) visible(key []byte) (v Version, found bool, err error) {
	newer := Never
	for steps := 0; ; steps++ {
		if v, found, err = g.reader.versionHere(key, g.valid); !found || err != nil {
			return v, false, err
		}
		if v.Commit <= g.safe {
			if v.Kind == Put {
				g.later(newer)
			}
			return v, true, nil
		}
		g.later(newer)
		if newer = v.Commit; v.Kind == Delete {
			g.later(v.Commit)
		}
		if steps < nearSteps {
			g.step()
		} else {
			g.later(g.safe + 1) // the skipped versions are unknown
			g.Read += nearSteps
			g.valid = g.it.Seek(versionKey(key, g.safe))
		}
	}
}

// marks collects the own rows of a key that record an outcome.
func (g *Garbage) marks(w *Writes, p *Progress) (done bool, err error) {
	lower := p.Key
	if p.last != 0 {
		lower = versionKey(p.Key, p.last-1)
	}
	it := g.reader.view.Iterator(engine.Default, engine.IterOptions{Lower: lower, Upper: After(p.Key)})
	defer func() { _ = it.Close() }() // the reads have reported their errors
	for ok, steps := it.First(), 0; ok; steps++ {
		g.Read++
		_, start, _ := splitVersion(it.Key())
		if start > g.safe && steps == nearSteps {
			g.later(g.safe + 1) // the skipped marks are unknown
			ok = it.Seek(versionKey(p.Key, g.safe))
			continue
		}
		end, err := markAt(it)
		switch from := max(start, end.Commit); {
		case err != nil:
			return false, err
		case !end.Known():
		case from > g.safe:
			g.later(from)
		case g.Full(w):
			return false, nil
		default:
			g.delete(w, engine.Default, p.Key, start)
			p.last = start
		}
		ok = it.Next()
	}
	return true, it.Err()
}

// markAt returns the outcome that the own row at the iterator records. It does not read a long
// value.
func markAt(it engine.Iterator) (End, error) {
	if n, err := it.ValueLen(); err != nil || n > ValueInline {
		return End{}, err
	}
	stored, err := it.Value()
	if err != nil {
		return End{}, err
	}
	own, err := decodeOwn(it.Key(), stored)
	if err != nil {
		return End{}, err
	}
	return own.end()
}

// Full reports whether w has reached the size of a batch.
func (g *Garbage) Full(w *Writes) bool { return w.Len() >= g.limit || w.Bytes() >= garbageBytes }

// delete deletes a row, and raises the floor in the same write.
func (g *Garbage) delete(w *Writes, cf engine.CF, key []byte, at uint64) {
	w.Delete(cf, versionKey(key, at))
	w.Floor = g.safe
}

// deleteTop deletes a row that is garbage only because no other row needs it: see Verify.
func (g *Garbage) deleteTop(w *Writes, key []byte, at uint64) {
	if g.last = string(key); g.first == "" {
		g.first = g.last
	}
	g.delete(w, engine.Write, key, at)
}

// Verify must succeed before the deletions are written. Damage of this replica may hide rows
// without an error. If it hid an old version, all replicas would delete the marker above it, and the
// key would come back on the healthy ones. If it hid the present front row, they would delete that
// in place of an earlier one. The other deletions are right whatever was hidden.
func (g *Garbage) Verify() error {
	if g.first == "" {
		return nil
	}
	return engine.Verify(g.reader.view, engine.Write, []byte(g.first), After([]byte(g.last)))
}

// row returns the time of the iterator's row, if the row belongs to the key.
func (g *Garbage) row(key []byte) (at uint64, ok bool) {
	if !g.valid {
		return 0, false
	}
	of, at, ok := splitVersion(g.it.Key())
	return at, ok && bytes.Equal(of, key)
}

func (g *Garbage) step() {
	g.Read++
	g.valid = g.it.Next()
}

// later notes that a kept row is garbage from a safe point on.
func (g *Garbage) later(safe uint64) { g.Next = min(g.Next, safe) }
