package etcdstore

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// A batch takes no further write after either limit.
	batchBytes = 768 << 10
	batchTime  = 50 * time.Millisecond

	// On a busy host, every entry takes long, and a single wait for a core can exceed batchTime. With fixed
	// limits, the queue would then grow without end. So the limits rise by their size for each growthWait
	// that the writes have waited. The largest batch still fits maxAppendedBytes.
	growthWait                  = 200 * time.Millisecond
	maxBatchBytes, maxBatchTime = 3 << 20, 500 * time.Millisecond
)

// batch builds the next entry, and the state that follows it.
type batch struct {
	*state
	entry *entry
	last  *state // before the entry

	// replaced has an element for each change of the write in progress: what the tail had for its row.
	replaced []*change

	unseen []*write // the later writes that laterMisses has not looked at
}

func newBatch(last *state, start client.Timestamp, version byte) *batch {
	b := &batch{state: last.clone(), entry: last.nextEntry(start), last: last}
	b.entry.previous, b.entry.version, b.version = last.lastEntry.start, version, version
	b.position, b.pending = b.entry.to, append(slices.Clip(last.pending), b.entry)
	return b
}

func (b *batch) hasChanges() bool { return len(b.entry.changes) > 0 || b.compacted != b.last.compacted }

// after returns the state that replaces the current one when the batch has committed.
func (b *batch) after(current *state) *state {
	if current == nil || current.lastEntry != b.last.lastEntry || !current.sharesBase(b.state) {
		return current.followedBy(b.entry)
	}

	next := *b.state
	next.entries, next.pending = append(current.entries, b.entry), nil
	return &next
}

// nextEntry returns an entry without changes that follows the state.
func (st *state) nextEntry(start client.Timestamp) *entry {
	return &entry{
		from: st.position, to: position{st.revision, st.index + 1}, compacted: st.compacted,
		version: st.nextVersion(), history: st.base.history.id, start: start, own: true, arrived: time.Now(),
	}
}

// take evaluates the first writes, completes the entry, and returns their number.
func (b *batch) take(writes []*write) (taken int) {
	growth := 1 + b.entry.arrived.Sub(firstQueued(writes))/growthWait
	bytes, duration := min(batchBytes*int(growth), maxBatchBytes), min(batchTime*growth, maxBatchTime)

	b.unseen = writes
	for _, w := range writes {
		taken++
		if later := writes[taken:]; len(later) < len(b.unseen) {
			b.unseen = later
		}
		b.evaluate(w)
		if b.entry.size >= bytes || time.Since(b.entry.arrived) >= duration {
			break
		}
	}
	b.unseen = nil

	b.entry.to, b.entry.compacted = b.position, b.compacted
	b.lastEntry, b.size = b.entry, b.size+b.entry.size
	return taken
}

// laterMisses returns about a group of rows that the following writes may have to read from the base.
// Writes that have waited long have lost their fetched rows, and one request for each would delay
// the next writes until they have lost theirs too.
func (b *batch) laterMisses() (rows [][]byte) {
	for ; len(b.unseen) > 0 && len(rows) < fetchRows; b.unseen = b.unseen[1:] {
		w := b.unseen[0]
		if w.ctx.Err() != nil {
			continue
		}
		for _, row := range w.named {
			_, changed := b.changed(row)
			if _, cached := b.cache.get(b.base, row); !changed && !cached {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// evaluate runs one write. If that fails, it leaves no change.
func (b *batch) evaluate(w *write) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.err = w.ctx.Err(); w.err != nil {
		return
	}

	revision := b.revision
	b.replaced = b.replaced[:0]
	w.err = w.run(b.state, b, w.evaluate)
	if w.err != nil {
		b.undo()
		b.revision = revision
	}
}

func (b *batch) add(c *change) {
	replaced, _ := b.tail.ReplaceOrInsert(c)
	b.replaced = append(b.replaced, replaced)
	b.entry.changes = append(b.entry.changes, c)
	b.entry.size += c.size()
}

// undo removes the changes of the write in progress.
func (b *batch) undo() {
	first := len(b.entry.changes) - len(b.replaced)
	for i, c := range slices.Backward(b.entry.changes[first:]) {
		b.entry.size -= c.size()
		if replaced := b.replaced[i]; replaced != nil {
			b.tail.ReplaceOrInsert(replaced)
		} else {
			b.tail.Delete(c)
		}
	}
	b.entry.changes = slices.Delete(b.entry.changes, first, len(b.entry.changes))
}
