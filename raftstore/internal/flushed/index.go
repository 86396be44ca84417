package flushed

import "slices"

// Index translates the engine's durable sequence number into an applied index of one region.
type Index struct {
	durable uint64
	samples []sample // applied indexes whose batches may not be durable yet, oldest first
}

// sample says that a batch with that sequence number holds that applied index.
type sample struct{ sequence, index uint64 }

// maxSamples bounds the memory of a region whose engine does not flush. Fewer
// samples only mean that a cut comes a little later.
const maxSamples = 32

// Durable returns an applied index that the engine brings back after any crash.
func (x *Index) Durable() uint64 { return x.durable }

// OnApplied records that the batch with that sequence number holds that applied index.
func (x *Index) OnApplied(index, sequence uint64) {
	if len(x.samples) == maxSamples {
		kept := x.samples[:0]
		for i := 0; i < maxSamples; i += 2 {
			kept = append(kept, x.samples[i])
		}
		x.samples = kept
	}
	x.samples = append(x.samples, sample{sequence, index})
}

// OnDurable records that all batches up to that sequence number are durable.
func (x *Index) OnDurable(sequence uint64) {
	n := 0
	for n < len(x.samples) && x.samples[n].sequence <= sequence {
		x.durable = x.samples[n].index
		n++
	}
	if n > 0 {
		x.samples = append(x.samples[:0], x.samples[n:]...)
	}
}

// Trim releases spare capacity.
func (x *Index) Trim() {
	if cap(x.samples) > len(x.samples) {
		x.samples = slices.Clone(x.samples)
	}
}
