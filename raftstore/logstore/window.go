package logstore

// window is a part of an indexed sequence: items[i] has the index base+i.
type window[T any] struct {
	base  uint64
	items []T
}

// end returns the index after the last item.
func (w *window[T]) end() uint64 { return w.base + uint64(len(w.items)) }

func (w *window[T]) at(index uint64) *T { return &w.items[index-w.base] }

// slice returns the items in [lo, hi).
func (w *window[T]) slice(lo, hi uint64) []T { return w.items[lo-w.base : hi-w.base] }

// reset empties the window; the next item will have the index base.
func (w *window[T]) reset(base uint64) { w.base, w.items = base, nil }

// cutBack drops the items from index on.
func (w *window[T]) cutBack(index uint64) {
	kept := max(index, w.base) - w.base
	if kept < uint64(len(w.items)) {
		clear(w.items[kept:])
		w.items = w.items[:kept]
	}
}

// cutFront drops the items below index. Once less than half is left, that half
// moves, so that the memory of the dropped ones is given back.
func (w *window[T]) cutFront(index uint64) {
	if index <= w.base {
		return
	}
	dropped := min(index-w.base, uint64(len(w.items)))
	w.base += dropped
	switch kept := w.items[dropped:]; {
	case len(kept) == 0:
		w.items = nil
	case uint64(len(kept)) < dropped:
		w.items = append(make([]T, 0, len(kept)), kept...)
	default:
		clear(w.items[:dropped])
		w.items = kept
	}
}
