package feed

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// The memory of a note apart from its row, and of each reference to it.
const noteBytes, referenceBytes = 112, 16

// note is a row that apply has written. It is immutable, and shared by all parts that have its key.
type note struct {
	row, value []byte
	key        []byte // the row without its time
	commit     uint64 // 0 for a raw row
	place      int64  // Notes.written before it
	deleted    bool   // a raw row
}

func compareNotes(a, b *note) int {
	return cmp.Or(bytes.Compare(a.key, b.key), cmp.Compare(a.commit, b.commit), cmp.Compare(a.place, b.place))
}

// noted is the notes of one part. Notes.mu guards it.
type noted struct {
	taking   bool    // no note was lost since the watch has set this
	unlocked bool    // a lock has gone without a version
	waiting  []*note // in the order of apply
	earliest uint64  // their smallest commit time
	due      []*note // what the current pass has still to send, in its order; the array is immutable
	dueFrom  int64   // the smallest place that due has had
}

func (n *noted) add(one *note) {
	if len(n.waiting) == 0 || one.commit < n.earliest {
		n.earliest = one.commit
	}
	n.waiting = append(n.waiting, one)
}

// oldest returns the smallest place of the notes.
func (n *noted) oldest() int64 {
	place := int64(math.MaxInt64)
	if len(n.due) > 0 {
		place = n.dueFrom
	}
	if len(n.waiting) > 0 {
		place = min(place, n.waiting[0].place)
	}
	return place
}

// Notes holds the recent changes of all watched keys of a store.
//
// It has no need to count what each watcher holds. A part loses its notes before the limit of bytes has
// been noted after its oldest one, so all notes together stay below the limit.
type Notes struct {
	limit   int64
	watched atomic.Bool   // parts is not empty
	latest  atomic.Uint64 // commit time of any key, which may be ahead of the scheduler's clock

	mu             sync.Mutex
	parts          *tree
	serial         uint64 // of the last part
	written, swept int64  // the bytes of all notes so far, and at the last sweep
}

// NewNotes returns notes that take up to limit bytes.
func NewNotes(limit int64) *Notes { return &Notes{limit: limit} }

// record notes the versions and raw rows of a batch.
func (n *Notes) record(ops []engine.Op) {
	for i := range ops {
		n.raiseLatest(ops[i].CF, ops[i].Key)
	}
	if !n.watched.Load() {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range ops {
		switch op := &ops[i]; {
		case op.CF == engine.Raw:
			n.recordRow(op, op.Key, 0)
		case op.CF == engine.Lock && op.Delete && !commits(ops, i):
			n.parts.touching(op.Key, op.Key, func(p *part) { p.notes.unlocked = true })
		case op.CF == engine.Write && !op.Delete: // only garbage collection deletes single versions
			if key, commit, ok := mvcc.SplitVersionKey(op.Key); ok {
				n.recordRow(op, key, commit)
			}
		}
	}
}

// commits reports whether the removal of a lock follows the end of its transaction.
func commits(ops []engine.Op, i int) bool {
	return i > 0 && ops[i-1].CF == engine.Write && !ops[i-1].Delete && bytes.HasPrefix(ops[i-1].Key, ops[i].Key)
}

func (n *Notes) raiseLatest(cf engine.CF, row []byte) {
	if cf != engine.Write {
		return
	}
	_, commit, ok := mvcc.SplitVersionKey(row)
	for was := n.latest.Load(); ok && commit > was; was = n.latest.Load() {
		n.latest.CompareAndSwap(was, commit)
	}
}

func (n *Notes) recordRow(op *engine.Op, key []byte, commit uint64) {
	var one *note
	n.parts.touching(key, key, func(p *part) {
		if !p.notes.taking || p.watch.cf != op.CF {
			return
		}
		if one == nil {
			both := slices.Concat(op.Key, op.Value)
			one = &note{row: both[:len(op.Key)], value: both[len(op.Key):], key: both[:len(key)], commit: commit, place: n.written, deleted: op.Delete}
			n.written += noteBytes + int64(len(both))
		}
		n.written += referenceBytes
		p.notes.add(one)
		p.watch.wake()
	})
	if n.written-n.swept > n.limit/4 {
		n.sweep()
	}
}

// sweep makes room for the next quarter of the limit.
func (n *Notes) sweep() {
	n.swept = n.written
	oldest := n.written - n.limit/4*3
	n.parts.touching(nil, nil, func(p *part) {
		if p.notes.oldest() < oldest {
			p.lose()
		}
	})
}

// replacing is called before the rows in [from, to) change outside a batch. Every family counts: a
// snapshot may remove a lock long before it brings the version.
func (n *Notes) replacing(cf engine.CF, from, to []byte) {
	if cf == engine.Local {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.parts.touching(from, to, func(p *part) {
		if before(p.from, to) {
			p.lose()
		}
	})
}

// lose drops a part's notes. It takes no more until its watch has seen that.
// REQUIRES: Notes.mu is held.
func (p *part) lose() {
	if p.notes.taking {
		p.notes = noted{}
		p.watch.wake()
	}
}

// replace exchanges a part, which may be nil, for others. They get the notes of their keys.
func (n *Notes) replace(old *part, parts ...*part) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var had noted
	if old != nil {
		n.parts, had, old.notes = n.parts.remove(old), old.notes, noted{}
	}
	for _, p := range parts {
		n.serial++
		p.serial, p.notes = n.serial, noted{taking: had.taking, unlocked: had.unlocked, dueFrom: had.dueFrom}
		for _, one := range had.waiting {
			if p.has(one.key) {
				p.notes.add(one)
			}
		}
		for _, one := range had.due {
			if p.has(one.key) {
				p.notes.due = append(p.notes.due, one)
			}
		}
		n.parts = n.parts.insert(p)
	}
	n.watched.Store(n.parts != nil)
}

// absorb extends a part by the next one.
// REQUIRES: neither has a pass.
func (n *Notes) absorb(p, next *part) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.parts = n.parts.remove(p).remove(next)
	p.to, p.notes.unlocked = next.to, p.notes.unlocked || next.notes.unlocked
	for _, one := range next.notes.waiting {
		p.notes.add(one)
	}
	slices.SortFunc(p.notes.waiting, func(a, b *note) int { return cmp.Compare(a.place, b.place) })
	if n.parts = n.parts.insert(p); !p.notes.taking || !next.notes.taking {
		p.notes = noted{}
	}
}

// unlocked reports whether a lock has gone without a version since the last call.
func (n *Notes) unlocked(p *part) (was bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	was, p.notes.unlocked = p.notes.unlocked, false
	return was
}

// take makes a part take notes or stop, and reports whether it has taken them all since the last call.
func (n *Notes) take(p *part, on bool) (complete bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if complete = p.notes.taking; complete != on {
		p.notes = noted{taking: on}
	}
	return complete
}

// cut removes the notes up to a time, and returns those after the part's mark, in the order of apply.
// next is the earliest commit time of the others, or 0.
func (n *Notes) cut(p *part, upTo uint64) (due []*note, next uint64, complete bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if has := &p.notes; has.earliest <= upTo {
		all := has.waiting
		due, has.waiting, has.earliest = all[:0], nil, 0
		for _, one := range all {
			if one.commit > upTo {
				has.add(one)
			} else if one.commit > p.mark || p.watch.Raw {
				due = append(due, one)
			}
		}
		if clear(all[len(due):]); len(due) > 0 {
			has.dueFrom = due[0].place
		}
	}
	return due, p.notes.earliest, p.notes.taking
}

// keep leaves the rest of a pass's notes where a sweep can drop them while the client does not read.
func (n *Notes) keep(p *part, due []*note) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.notes.due = nil; p.notes.taking && len(due) > 0 {
		p.notes.due = due
	}
}

// kept returns what keep was given.
func (n *Notes) kept(p *part) (due []*note, complete bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return p.notes.due, p.notes.taking
}

// Bytes returns an upper bound of the memory that the notes take now.
func (n *Notes) Bytes() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	oldest := n.written
	n.parts.touching(nil, nil, func(p *part) { oldest = min(oldest, p.notes.oldest()) })
	return n.written - oldest
}
