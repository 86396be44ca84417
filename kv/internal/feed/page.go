package feed

import (
	"bytes"
	"cmp"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// page turns the next versions of a pass into slices. A key whose versions do not fit gets slices of its
// own, each for a part of the interval.
type page struct {
	part   *part
	values *mvcc.Reader

	from, to  []byte
	after     uint64
	reset     bool
	deletedAt uint64

	changes  []*feedpb.Change
	key      []byte // of the last change
	keyFirst int    // the place of that key's first change
	inKey    bool   // the page ends before that key's last change
}

func newPage(p *part, v *view) *page {
	g := &page{part: p, values: mvcc.NewReaderOf(v, p.from, p.to), from: p.pass.next, to: p.to, after: cmp.Or(p.pass.after, p.mark)}
	if p.pass.after != 0 {
		g.to = successor(g.from)
	}
	return g
}

// successor returns the first encoded key after another.
func successor(encoded []byte) []byte {
	key, _ := mvcc.DecodeKey(encoded) // Watch.userKey reports a failure
	return mvcc.EncodeKey(base.NextKey(key))
}

// add takes the next version, unless the page is full and can end before it.
func (g *page) add(key []byte, v mvcc.Version) (added bool, err error) {
	w, n := g.part.watch, len(g.changes)
	switch same := bytes.Equal(key, g.key); {
	case same && w.full() && g.changes[n-1].Commit > g.after:
		g.inKey = true
		return false, nil
	case same:
	case n > 0 && w.full():
		g.to = bytes.Clone(key)
		return false, nil
	default:
		g.key, g.keyFirst = append(g.key[:0], key...), n
	}
	c := &feedpb.Change{Delete: v.Kind == mvcc.Delete, Start: v.Start, Commit: v.Commit}
	if !c.Delete {
		c.Value, err = g.values.Value(key, v)
	}
	g.changes = w.addChange(g.changes, key, c)
	return true, err
}

// verify fails if damage may have hidden versions from the page.
func (g *page) verify(v *view) error {
	to := g.to
	if g.inKey {
		to = mvcc.After(g.key)
	}
	return engine.Verify(v, engine.Write, g.from, to)
}

// finish adds the slices to the response, and advances the pass.
func (g *page) finish() {
	p := g.part
	slice := func(from, to []byte, upTo uint64, changes []*feedpb.Change) {
		p.watch.addSlice(from, to, &feedpb.Slice{After: g.after, UpTo: upTo, Changes: changes, IsReset: g.reset, DeletedAt: g.deletedAt})
	}
	if g.inKey {
		if !bytes.Equal(g.from, g.key) {
			slice(g.from, g.key, p.pass.upTo, g.changes[:g.keyFirst])
		}
		p.pass.next, p.pass.after = g.key, g.changes[len(g.changes)-1].Commit
		slice(g.key, successor(g.key), p.pass.after, g.changes[g.keyFirst:])
		return
	}
	slice(g.from, g.to, p.pass.upTo, g.changes)
	if p.pass.next, p.pass.after = g.to, 0; bytes.Equal(g.to, p.to) {
		p.finishPass()
	}
}
