package readload

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

// Load counts what is read from a region, and remembers where. It is in the way
// of every read, and so costs a few additions; one read in sampleEvery may also be
// remembered.
type Load struct {
	reads, keys, bytes atomic.Uint64 // since the peer came to be

	sampling sync.Mutex
	samples  Samples
	judged   uint64 // reads at the last judgement

	reported struct{ keys, bytes uint64 } // the raft worker's: as of the last report of the region
	summed   struct{ keys, bytes uint64 } // the ticker's: as of the last report of the store
}

const sampleEvery = 16

// count takes a read in; sampled says that it wants to be remembered.
func (l *Load) Count() (sampled bool) { return l.reads.Add(1)%sampleEvery == 0 }

func (l *Load) Add(keys, bytes int) {
	l.keys.Add(uint64(keys))
	l.bytes.Add(uint64(bytes))
}

// remember keeps a read, unless another is being kept.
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

// judge ends a window: what was remembered in it, if so much was read that a split
// may help.
func (l *Load) EndWindow(least uint64) []Read {
	l.sampling.Lock()
	defer l.sampling.Unlock()
	samples, reads := l.samples.Take(), l.reads.Load()
	before := l.judged
	l.judged = reads
	if reads-before < least {
		return nil
	}
	return samples
}

// report fills in what was read since the last report.
func (l *Load) Report(r *pdpb.RegionHeartbeatRequest) {
	keys, bytes, before := l.keys.Load(), l.bytes.Load(), l.reported
	l.reported.keys, l.reported.bytes = keys, bytes
	r.KeysRead, r.BytesRead = keys-before.keys, bytes-before.bytes
}

// sinceStoreReport is what was read since the last call.
func (l *Load) SinceStoreReport() (keys, bytes uint64) {
	keys, bytes = l.keys.Load(), l.bytes.Load()
	before := l.summed
	l.summed.keys, l.summed.bytes = keys, bytes
	return keys - before.keys, bytes - before.bytes
}
