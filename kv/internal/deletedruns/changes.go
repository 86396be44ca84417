package deletedruns

import (
	"iter"
	"slices"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// change is a batch, or else the deletion or replacement of a range.
type change struct {
	batch *engine.Batch
	keys  span
}

// Follow returns the engine through which all changes must go.
func (t *Table) Follow(e engine.Engine) engine.Engine {
	endBatch := func(b *engine.Batch) { t.endChange(change{batch: b}) }
	return engine.Wrap(e, engine.Hooks{
		BeforeWrite: func(b *engine.Batch) *engine.Batch {
			t.beginChange(change{batch: b})
			return b
		},
		AfterWrite:       endBatch,
		AfterFailedWrite: endBatch,

		BeforeRange: func(cf engine.CF, from, to []byte) {
			if cf == engine.Write {
				t.beginChange(changeOfRange(from, to))
			}
		},
		AfterRange: func(cf engine.CF, from, to []byte, err error) error {
			if cf == engine.Write {
				t.endChange(changeOfRange(from, to))
			}
			return err
		},
	})
}

// changeOfRange widens bounds that lie among the rows of a key, because no run may begin or end there.
func changeOfRange(from, to []byte) change {
	if key := mvcc.AlignSplitKey(to); len(key) < len(to) {
		to = mvcc.After(key)
	}
	return change{keys: span{string(mvcc.AlignSplitKey(from)), string(to)}}
}

func (t *Table) beginChange(c change) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.changes = append(t.changes, c)
	if c.batch == nil {
		t.cut(c.keys)
	} else if t.runs.Len() > 0 {
		for key := range writtenKeys(c.batch) {
			if t.containing(string(key)) != nil {
				t.cut(spanOfKey(key))
			}
		}
	}
	t.evict()
}

func (t *Table) endChange(c change) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, s := range t.scans {
		s.noteChange(c)
	}
	i := slices.Index(t.changes, c)
	t.changes = slices.Delete(t.changes, i, i+1)
}

// writtenKeys returns the keys to which a batch adds versions.
func writtenKeys(b *engine.Batch) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		ops := b.Ops()
		for i := range ops {
			if op := &ops[i]; op.CF == engine.Write && !op.Delete {
				if key, _, isVersion := mvcc.SplitVersionKey(op.Key); isVersion && !yield(key) {
					return
				}
			}
		}
	}
}

func spanOfKey(key []byte) span {
	after := string(mvcc.After(key))
	return span{after[:len(key)], after}
}
