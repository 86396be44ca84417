package logstore

import (
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
)

const (
	defaultSegmentBytes    = 64 << 20
	defaultRecycleSegments = 6
	defaultCacheBytes      = 32 << 20

	minSegmentBytes = 16 << 10

	// MaxSegmentBytes is the largest Options.SegmentBytes.
	MaxSegmentBytes = 1 << 30

	// firstSegmentBytes is the size of a new store's first segment. Sizes double
	// from there up to Options.SegmentBytes, so that a small store is created in
	// milliseconds and stays small.
	firstSegmentBytes = 1 << 20
)

// Options of a Store. The zero value of every field is its default.
type Options struct {
	// SegmentBytes is the size a segment grows to; 64 MiB. Larger segments mean
	// fewer files, smaller ones give space back sooner.
	SegmentBytes int64
	// RecycleSegments is how many emptied segments are kept to be written again;
	// 6. Negative keeps none. A recycled file needs no new blocks, which halves
	// the cost of a sync. A flush of the engine frees up to five at once.
	RecycleSegments int
	// CacheBytes bounds the entries kept in memory; 32 MiB. Negative keeps none.
	CacheBytes int64

	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil: Stats only

	// Rand draws the generations of segments; nil uses an unpredictable source. A client
	// that can predict a generation and choose the bytes of entries could forge a group.
	Rand *rand.Rand
	// Now is the clock of the latency metrics; nil is time.Now.
	Now func() time.Time
	// Go runs the preparation of the next segment; nil is a goroutine. A simulator
	// runs it in place.
	Go func(func())
}

func (o Options) withDefaults() (Options, error) {
	if o.SegmentBytes == 0 {
		o.SegmentBytes = defaultSegmentBytes
	}
	if o.SegmentBytes < minSegmentBytes || o.SegmentBytes > MaxSegmentBytes {
		return o, errors.Errorf("raft log: segment size %d is not between %d and %d",
			o.SegmentBytes, minSegmentBytes, MaxSegmentBytes)
	}
	o.SegmentBytes = alignUp(o.SegmentBytes)
	if o.RecycleSegments == 0 {
		o.RecycleSegments = defaultRecycleSegments
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = defaultCacheBytes
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Rand == nil {
		o.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Go == nil {
		o.Go = func(f func()) { go f() }
	}
	return o, nil
}
