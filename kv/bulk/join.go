package bulk

import (
	"bytes"
	"cmp"
	"iter"
)

// Match holds the elements of two sequences that have the same key. An element is nil if its sequence
// lacks the key.
type Match[L, R any] struct {
	Left  *L
	Right *R
}

// Join walks two sequences that are sorted by unique keys, and yields each key of either, in order.
// The first error of a sequence is the last element.
//
// A Match is valid until the next one. No sequence advances while its element is in use, so both may
// reuse their buffers. Join allocates nothing for an element. The right sequence runs as a coroutine,
// which costs more than a call, so it should be the shorter one.
func Join[L, R any](left iter.Seq2[L, error], right iter.Seq2[R, error], compare func(*L, *R) int) iter.Seq2[Match[L, R], error] {
	return func(yield func(Match[L, R], error) bool) {
		next, stop := iter.Pull2(right)
		defer stop()

		// These variables escape to the heap, so the loops must not declare their own.
		var l L
		var leftErr error
		r, rightErr, more := next()

		for l, leftErr = range left {
			matched := false
			for !matched && more && leftErr == nil && rightErr == nil {
				order := compare(&l, &r)
				if order < 0 {
					break
				}

				m := Match[L, R]{Right: &r}
				if order == 0 {
					m.Left, matched = &l, true
				}
				if !yield(m, nil) {
					return
				}
				r, rightErr, more = next()
			}

			if err := cmp.Or(leftErr, rightErr); err != nil {
				yield(Match[L, R]{}, err)
				return
			}
			if !matched && !yield(Match[L, R]{Left: &l}, nil) {
				return
			}
		}

		for ; more && rightErr == nil; r, rightErr, more = next() {
			if !yield(Match[L, R]{Right: &r}, nil) {
				return
			}
		}
		if rightErr != nil {
			yield(Match[L, R]{}, rightErr)
		}
	}
}

// CompareKeys orders rows for [Join].
func CompareKeys(a, b *Row) int { return bytes.Compare(a.Key, b.Key) }
