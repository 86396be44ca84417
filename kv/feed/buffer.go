package feed

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
)

const (
	changeBytes    = 112 // the memory of a change apart from its row and value
	referenceBytes = 16  // the memory of its entry in one queue
)

// change is a row that apply has written. It is immutable, and shared by all spans with its key.
type change struct {
	row, value []byte // as the engine stores them
	key        []byte // the row without its commit time
	commit     uint64 // 0 for a raw row
	offset     int64  // ChangeBuffer.written before this change, which gives the order of apply
	deleted    bool   // a raw row was deleted; a version has its kind in the value
}

// ChangeBuffer holds the recent changes of a store's watched keys, in one queue for each span.
//
// It bounds its memory like a log that is truncated. Each change has an offset, which counts the
// bytes buffered before it. After every quarter of the limit, evict drops the queues that have a
// change more than three quarters of the limit back. All remaining changes thus lie within the last
// limit bytes, and the buffer need not count which watchers still refer to each.
type ChangeBuffer struct {
	limit     int64
	watched   atomic.Bool   // spans is not empty; a store without watches never locks mu for a batch
	maxCommit atomic.Uint64 // the largest commit time applied by this process, to any key

	mu           sync.Mutex
	spans        *spanTree // of all watches
	lastSpanID   uint64
	written      int64 // the bytes of all changes so far
	lastEviction int64 // the value of written when evict last ran
}

// NewChangeBuffer returns a buffer that holds up to limit bytes.
func NewChangeBuffer(limit int64) *ChangeBuffer { return &ChangeBuffer{limit: limit} }

// Bytes returns an upper bound of the memory that the changes take now.
func (b *ChangeBuffer) Bytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()

	oldest := b.written
	b.spans.overlapping(nil, nil, func(s *span) { oldest = min(oldest, s.queue.oldestOffset()) })
	return b.written - oldest
}

// enqueue adds a row to the active queues of its key. It copies the row only if there is one.
// REQUIRES: b.mu is held.
func (b *ChangeBuffer) enqueue(op *engine.Op, key []byte, commit uint64) {
	var c *change
	b.spans.overlapping(key, key, func(s *span) {
		if !s.queue.active || s.watch.cf != op.CF {
			return
		}

		if c == nil {
			data := slices.Concat(op.Key, op.Value)
			c = &change{
				row:     data[:len(op.Key)],
				value:   data[len(op.Key):],
				key:     data[:len(key)],
				commit:  commit,
				offset:  b.written,
				deleted: op.Delete,
			}
			b.written += changeBytes + int64(len(data))
		}

		b.written += referenceBytes
		s.queue.add(c)
		s.watch.wake()
	})

	if b.written-b.lastEviction > b.limit/4 {
		b.evict()
	}
}

// evict frees capacity for the next quarter of the limit.
// REQUIRES: b.mu is held.
func (b *ChangeBuffer) evict() {
	b.lastEviction = b.written
	cutoff := b.written - b.limit/4*3
	b.spans.overlapping(nil, nil, func(s *span) {
		if s.queue.oldestOffset() < cutoff {
			s.dropQueue()
		}
	})
}

// addSpan registers a new span. Its queue is inactive.
func (b *ChangeBuffer) addSpan(s *span) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.insert(s)
	b.watched.Store(true)
}

// removeSpan forgets a span and its changes.
func (b *ChangeBuffer) removeSpan(s *span) {
	b.mu.Lock()
	defer b.mu.Unlock()

	s.queue = queue{}
	b.spans = b.spans.remove(s)
	b.watched.Store(b.spans != nil)
}

// splitSpan replaces a span by its halves, and divides its queue between them. It does both under
// one lock, so apply never finds a watched key without a span.
func (b *ChangeBuffer) splitSpan(whole, left, right *span) {
	b.mu.Lock()
	defer b.mu.Unlock()

	left.queue = whole.queue.within(left)
	right.queue = whole.queue.within(right)
	whole.queue = queue{}

	b.spans = b.spans.remove(whole)
	b.insert(left)
	b.insert(right)
}

// mergeSpans extends left by the keys and the queue of its neighbour, and removes the neighbour.
// REQUIRES: neither has a pass.
func (b *ChangeBuffer) mergeSpans(left, right *span) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.spans = b.spans.remove(left).remove(right)
	left.to = right.to
	left.queue.merge(&right.queue)
	b.spans = b.spans.insert(left)
}

// insert gives a span its id, and adds it to the tree.
// REQUIRES: b.mu is held.
func (b *ChangeBuffer) insert(s *span) {
	b.lastSpanID++
	s.id = b.lastSpanID
	b.spans = b.spans.insert(s)
}
