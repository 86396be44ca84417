package peer

import "slices"

// flushedIndex tracks how far a region's applied entries have reached the engine's files. Only that
// part of its Raft log may be compacted. It translates the engine's durable sequence number into an
// applied index.
type flushedIndex struct {
	durable uint64
	samples []appliedSample // applied indexes whose batches may not be durable yet, oldest first
}

// appliedSample says that a batch with that sequence number holds that applied index.
type appliedSample struct{ sequence, index uint64 }

// maxAppliedSamples bounds the memory of a region whose engine does not flush. Fewer
// samples only mean that a cut comes a little later.
const maxAppliedSamples = 32

// Durable returns an applied index that the engine brings back after any crash.
func (x *flushedIndex) Durable() uint64 { return x.durable }

// OnApplied records that the batch with that sequence number holds that applied index.
func (x *flushedIndex) OnApplied(index, sequence uint64) {
	if len(x.samples) == maxAppliedSamples {
		kept := x.samples[:0]
		for i := 0; i < maxAppliedSamples; i += 2 {
			kept = append(kept, x.samples[i])
		}
		x.samples = kept
	}
	x.samples = append(x.samples, appliedSample{sequence, index})
}

// OnDurable records that all batches up to that sequence number are durable.
func (x *flushedIndex) OnDurable(sequence uint64) {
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
func (x *flushedIndex) Trim() {
	if cap(x.samples) > len(x.samples) {
		x.samples = slices.Clone(x.samples)
	}
}
