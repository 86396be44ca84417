package tracker

// Inflights is the window of appends sent and not yet answered: a ring that
// grows as it is used, so that an idle member costs nothing.
type Inflights struct {
	ring  []inflight
	start int
	count int
	bytes uint64

	maxCount int
	maxBytes uint64 // 0: no limit
}

type inflight struct {
	last  uint64 // index of the last entry of the append
	bytes uint64
}

// NewInflights makes an empty window of at most count appends and, but for the
// append that crosses the line, bytes. Zero bytes is no limit.
func NewInflights(count int, bytes uint64) Inflights {
	return Inflights{maxCount: count, maxBytes: bytes}
}

// Full reports whether another append has to wait.
func (in *Inflights) Full() bool {
	return in.count >= in.maxCount || (in.maxBytes > 0 && in.bytes >= in.maxBytes)
}

// Add records an append up to index last. REQUIRES: !Full().
func (in *Inflights) Add(last, bytes uint64) {
	if in.count == len(in.ring) {
		in.grow()
	}
	in.ring[(in.start+in.count)%len(in.ring)] = inflight{last, bytes}
	in.count++
	in.bytes += bytes
}

func (in *Inflights) grow() {
	ring := make([]inflight, min(max(4, 2*len(in.ring)), in.maxCount))
	for i := range in.count {
		ring[i] = in.ring[(in.start+i)%len(in.ring)]
	}
	in.ring, in.start = ring, 0
}

// Free forgets the appends that end at or below index.
func (in *Inflights) Free(index uint64) {
	for in.count > 0 && in.ring[in.start].last <= index {
		in.bytes -= in.ring[in.start].bytes
		in.start = (in.start + 1) % len(in.ring)
		in.count--
	}
}

// Reset forgets everything and gives the memory back.
func (in *Inflights) Reset() {
	in.ring, in.start, in.count, in.bytes = nil, 0, 0, 0
}

// Count returns the number of appends on their way, Bytes their size.
func (in *Inflights) Count() int    { return in.count }
func (in *Inflights) Bytes() uint64 { return in.bytes }
