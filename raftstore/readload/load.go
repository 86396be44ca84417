package readload

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

// Load counts the reads of a region and samples their keys. Every read updates it, so an
// update costs only a few additions; one read in sampleEvery is sampled.
type Load struct {
	reads, keys, bytes atomic.Uint64 // since the peer was created

	sampling      sync.Mutex
	samples       Samples
	atWindowStart uint64 // reads at the last EndWindow

	reported struct{ keys, bytes uint64 } // at the last Report
	summed   struct{ keys, bytes uint64 } // at the last SinceStoreReport
}

const sampleEvery = 16

// Count counts a read and reports whether the caller should pass it to Sample.
func (l *Load) Count() (sampled bool) { return l.reads.Add(1)%sampleEvery == 0 }

// Add counts the keys and bytes of a read.
func (l *Load) Add(keys, bytes int) {
	l.keys.Add(uint64(keys))
	l.bytes.Add(uint64(bytes))
}

// Sample adds a read to the sample. It skips the read rather than wait for the lock.
func (l *Load) Sample(r Read) {
	if !l.sampling.TryLock() {
		return
	}
	defer l.sampling.Unlock()
	if l.samples.Rand == nil {
		l.samples.Rand = rand.New(rand.NewPCG(l.reads.Load(), l.keys.Load()))
	}
	l.samples.Add(r)
}

// EndWindow ends a window and returns its sample, or nil if it had fewer reads than least.
func (l *Load) EndWindow(least uint64) []Read {
	l.sampling.Lock()
	defer l.sampling.Unlock()
	samples, reads := l.samples.Take(), l.reads.Load()
	before := l.atWindowStart
	l.atWindowStart = reads
	if reads-before < least {
		return nil
	}
	return samples
}

// Report fills in the keys and bytes read since its last call. Only the region's raft worker calls it.
func (l *Load) Report(r *pdpb.RegionHeartbeatRequest) {
	keys, bytes, before := l.keys.Load(), l.bytes.Load(), l.reported
	l.reported.keys, l.reported.bytes = keys, bytes
	r.KeysRead, r.BytesRead = keys-before.keys, bytes-before.bytes
}

// SinceStoreReport returns the keys and bytes read since its last call. Only the store's
// ticker calls it.
func (l *Load) SinceStoreReport() (keys, bytes uint64) {
	keys, bytes = l.keys.Load(), l.bytes.Load()
	before := l.summed
	l.summed.keys, l.summed.bytes = keys, bytes
	return keys - before.keys, bytes - before.bytes
}
