package traffic

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

// Meter counts the traffic of one replica since its peer was created. Every request updates it,
// so an update costs only a few additions. A nil Meter ignores reads.
type Meter struct {
	counts [measures]atomic.Uint64

	reads, writes window
}

// Counts returns the present counts.
func (m *Meter) Counts() (c Counts) {
	for i := range c {
		c[i] = m.counts[i].Load()
	}
	return c
}

// Served counts n requests of one kind.
func (m *Meter) Served(q Query, n int) { m.counts[firstQuery+int(q)].Add(uint64(n)) }

// Read counts the keys and bytes of a read.
func (m *Meter) Read(keys, bytes int) {
	if m != nil {
		m.counts[readKeys].Add(uint64(keys))
		m.counts[readBytes].Add(uint64(bytes))
	}
}

// Applied counts the keys and bytes of applied writes.
func (m *Meter) Applied(keys, bytes uint64) {
	m.counts[writtenKeys].Add(keys)
	m.counts[writtenBytes].Add(bytes)
}

// sampleEvery is how many reads or written rows share one sample.
const sampleEvery = 16

// NextRead counts a read of the engine, and reports whether the caller should pass it to SampleRead.
func (m *Meter) NextRead() (sampled bool) { return m != nil && m.reads.events.Add(1)%sampleEvery == 0 }

// NextWrite counts a write of some rows, and returns the row that the caller should pass to SampleWrite.
func (m *Meter) NextWrite(rows int) (row int, sampled bool) {
	n := m.writes.events.Add(uint64(rows))
	if n%sampleEvery >= uint64(rows) {
		return 0, false
	}
	return int(n * 0x9e3779b97f4a7c15 >> 32 % uint64(rows)), true // any row, also of writes of equal length
}

// SampleRead adds a read to the sample.
func (m *Meter) SampleRead(s Span) { m.reads.sample(s) }

// SampleWrite adds a written key to the sample.
func (m *Meter) SampleWrite(key []byte) { m.writes.sample(Span{First: key, Last: key}) }

// EndWindow ends a window and returns its samples. Each is nil if the window had too few
// reads, or requests that write. A transaction counts once, and so does a batch of any length.
func (m *Meter) EndWindow(leastReads, leastWrites uint64) (reads, writes []Span) {
	c := m.Counts()
	return m.reads.end(m.reads.events.Load(), leastReads), m.writes.end(c.of(Put)+c.of(Delete)+c.of(Prewrite), leastWrites)
}

// window samples the keys of reads or writes.
type window struct {
	events atomic.Uint64

	mu      sync.Mutex
	samples Samples
	atStart uint64 // the count at the last end
}

// sample skips s rather than wait for the lock.
func (w *window) sample(s Span) {
	if !w.mu.TryLock() {
		return
	}
	defer w.mu.Unlock()
	if w.samples.Rand == nil {
		w.samples.Rand = rand.New(rand.NewPCG(w.events.Load(), 0))
	}
	w.samples.Add(s)
}

// end returns the sample if count has grown by least since the last call.
func (w *window) end(count, least uint64) []Span {
	w.mu.Lock()
	defer w.mu.Unlock()
	samples, before := w.samples.Take(), w.atStart
	if w.atStart = count; count-before < least {
		return nil
	}
	return samples
}
