package feed

import (
	"bytes"
	"cmp"
)

// spanTree is an interval tree, in which apply finds the spans of a key. Spans of different watches
// may overlap. It is a treap: a search tree by first key and id, and a heap by priority. nil is the
// empty tree. A span's bounds must not change while it is in the tree.
type spanTree struct {
	span        *span
	left, right *spanTree
	maxEnd      []byte // the largest end in this subtree; empty is the end of all keys
}

// priority hashes the span's id, which balances the tree without a source of randomness.
func (t *spanTree) priority() uint64 {
	x := t.span.id * 0x9e3779b97f4a7c15
	return (x ^ x>>32) * 0x9e3779b97f4a7c15
}

func (t *spanTree) precedes(s *span) bool {
	return cmp.Or(bytes.Compare(t.span.from, s.from), cmp.Compare(t.span.id, s.id)) < 0
}

// setChildren replaces the children, updates maxEnd, and returns t.
func (t *spanTree) setChildren(left, right *spanTree) *spanTree {
	t.left, t.right = left, right
	t.maxEnd = t.span.to
	for _, child := range [...]*spanTree{left, right} {
		if child != nil && len(t.maxEnd) > 0 && beforeEnd(t.maxEnd, child.maxEnd) {
			t.maxEnd = child.maxEnd
		}
	}
	return t
}

// split returns the spans that precede s, and those that follow it. Neither result contains s.
func (t *spanTree) split(s *span) (left, right *spanTree) {
	switch {
	case t == nil:
		return nil, nil
	case t.span == s:
		return t.left, t.right
	case t.precedes(s):
		left, right = t.right.split(s)
		return t.setChildren(t.left, left), right
	default:
		left, right = t.left.split(s)
		return left, t.setChildren(right, t.right)
	}
}

// joinTrees returns the union of two trees. All spans of left must precede those of right.
func joinTrees(left, right *spanTree) *spanTree {
	switch {
	case left == nil || right == nil:
		return cmp.Or(left, right)
	case left.priority() > right.priority():
		return left.setChildren(left.left, joinTrees(left.right, right))
	default:
		return right.setChildren(joinTrees(left, right.left), right.right)
	}
}

func (t *spanTree) insert(s *span) *spanTree {
	left, right := t.split(s)
	return joinTrees(joinTrees(left, &spanTree{span: s, maxEnd: s.to}), right)
}

func (t *spanTree) remove(s *span) *spanTree { return joinTrees(t.split(s)) }

// overlapping calls visit with the spans that have a key from first to last, both included. An
// empty last follows all keys.
func (t *spanTree) overlapping(first, last []byte, visit func(*span)) {
	for ; t != nil && beforeEnd(first, t.maxEnd); t = t.right {
		t.left.overlapping(first, last, visit)
		if len(last) > 0 && bytes.Compare(t.span.from, last) > 0 {
			return
		}
		if beforeEnd(first, t.span.to) {
			visit(t.span)
		}
	}
}
