package feed

import (
	"bytes"
	"cmp"
)

// before reports whether a key precedes the end of a range. An empty end follows all keys.
func before(key, end []byte) bool { return len(end) == 0 || bytes.Compare(key, end) < 0 }

// tree is an interval tree of parts: a treap in the order of their first keys. nil is the empty tree.
// A part's bounds must not change while it is in the tree.
type tree struct {
	part        *part
	left, right *tree
	end         []byte // the last end of this subtree's parts
}

// priority scatters the parts' serial numbers, which keeps the tree balanced.
func (t *tree) priority() uint64 {
	x := t.part.serial * 0x9e3779b97f4a7c15
	return (x ^ x>>32) * 0x9e3779b97f4a7c15
}

func (t *tree) precedes(p *part) bool {
	return cmp.Or(bytes.Compare(t.part.from, p.from), cmp.Compare(t.part.serial, p.serial)) < 0
}

func (t *tree) with(left, right *tree) *tree {
	t.left, t.right, t.end = left, right, t.part.to
	for _, child := range [...]*tree{left, right} {
		if child != nil && len(t.end) > 0 && before(t.end, child.end) {
			t.end = child.end
		}
	}
	return t
}

// divide returns the parts that precede p, and those that follow it.
func (t *tree) divide(p *part) (left, right *tree) {
	switch {
	case t == nil:
		return nil, nil
	case t.part == p:
		return t.left, t.right
	case t.precedes(p):
		left, right = t.right.divide(p)
		return t.with(t.left, left), right
	}
	left, right = t.left.divide(p)
	return left, t.with(right, t.right)
}

func join(left, right *tree) *tree {
	switch {
	case left == nil || right == nil:
		return cmp.Or(left, right)
	case left.priority() > right.priority():
		return left.with(left.left, join(left.right, right))
	}
	return right.with(join(left, right.left), right.right)
}

func (t *tree) insert(p *part) *tree {
	left, right := t.divide(p)
	return join(join(left, &tree{part: p, end: p.to}), right)
}

func (t *tree) remove(p *part) *tree { return join(t.divide(p)) }

// touching calls visit with the parts that have a key from first to last, both included. An empty last
// follows all keys.
func (t *tree) touching(first, last []byte, visit func(*part)) {
	for ; t != nil && before(first, t.end); t = t.right {
		t.left.touching(first, last, visit)
		if len(last) > 0 && bytes.Compare(t.part.from, last) > 0 {
			return
		}
		if before(first, t.part.to) {
			visit(t.part)
		}
	}
}
