package feed

import (
	"bytes"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// page turns the next versions of a pass into slices of one response. Both kinds of pass use it.
//
// A slice promises all changes of a key range in an interval of time. A page therefore usually ends
// between two keys. If one key's versions do not fit, it divides that key's interval instead. For
// example, a pass over [a, z) and (10, 40] whose response is full after k@25 sends:
//
//	page 1   [a, k)       (10, 40]
//	         k alone      (10, 25]
//	page 2   k alone      (25, 40]
//	page 3   after k to z (10, 40]
type page struct {
	span   *span
	values *mvcc.Reader

	from, to  []byte // to moves down if the page ends early
	after     uint64 // the page covers (after, span.pass.upTo]
	reset     bool   // for feedpb.Slice.IsReset
	deletedAt uint64 // for feedpb.Slice.DeletedAt

	changes      []*feedpb.Change
	lastKey      []byte // the stored key of the last change
	lastKeyIndex int    // the index of that key's first change
	endsMidKey   bool   // that key has more versions, which did not fit
}

// newPage begins a page at the position of the span's pass.
func newPage(s *span, v *view) *page {
	p := &page{
		span:   s,
		values: mvcc.NewReaderOf(v, s.from, s.to),
		from:   s.pass.nextKey,
		to:     s.to,
		after:  s.checkpoint,
	}
	if s.pass.keySentUpTo != 0 {
		p.after = s.pass.keySentUpTo
		p.to = nextEncodedKey(p.from)
	}
	return p
}

// nextEncodedKey returns the smallest encoded key after another. Appending a zero to the encoded
// form would give a bound that cannot be decoded for the client.
func nextEncodedKey(encoded []byte) []byte {
	key, _ := mvcc.DecodeKey(encoded) // Watch.userKey reports a failure
	return mvcc.EncodeKey(base.NextKey(key))
}

// add appends the next version, unless the response is full and the page can end before it. A page
// accepts at least one version, so a pass always advances.
func (p *page) add(key []byte, v mvcc.Version) (added bool, err error) {
	w := p.span.watch
	count := len(p.changes)

	if bytes.Equal(key, p.lastKey) {
		// A reset begins with a version at or below p.after, which cannot end an interval.
		if w.responseFull() && p.changes[count-1].Commit > p.after {
			p.endsMidKey = true
			return false, nil
		}
	} else {
		if w.responseFull() && count > 0 {
			p.to = bytes.Clone(key)
			return false, nil
		}
		p.lastKey = append(p.lastKey[:0], key...)
		p.lastKeyIndex = count
	}

	c := &feedpb.Change{Delete: v.Kind == mvcc.Delete, Start: v.Start, Commit: v.Commit, Expires: v.Deadline}
	if !c.Delete {
		c.Value, err = p.values.Value(key, v)
	}
	p.changes = w.appendChange(p.changes, key, c)
	return true, err
}

// verify fails if damage to the engine's files may have hidden versions from the page.
func (p *page) verify(v *view) error {
	to := p.to
	if p.endsMidKey {
		to = mvcc.After(p.lastKey)
	}
	return engine.Verify(v, engine.Write, p.from, to)
}

// finish adds the page's slices to the response, and advances the pass.
func (p *page) finish() {
	s := p.span
	if p.endsMidKey {
		if !bytes.Equal(p.from, p.lastKey) {
			p.addSlice(p.from, p.lastKey, s.pass.upTo, p.changes[:p.lastKeyIndex])
		}
		lastCommit := p.changes[len(p.changes)-1].Commit
		p.addSlice(p.lastKey, nextEncodedKey(p.lastKey), lastCommit, p.changes[p.lastKeyIndex:])
		s.pass.nextKey, s.pass.keySentUpTo = p.lastKey, lastCommit
		return
	}

	p.addSlice(p.from, p.to, s.pass.upTo, p.changes)
	s.pass.nextKey, s.pass.keySentUpTo = p.to, 0
	if bytes.Equal(p.to, s.to) {
		s.finishPass()
	}
}

func (p *page) addSlice(from, to []byte, upTo uint64, changes []*feedpb.Change) {
	p.span.watch.addSlice(from, to, &feedpb.Slice{
		After: p.after, UpTo: upTo, Changes: changes, IsReset: p.reset, DeletedAt: p.deletedAt,
	})
}
