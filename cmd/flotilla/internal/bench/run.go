package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/flotillakv/flotilla/kv/client"
)

// workload is the part of a run that differs between raw keys and transactions.
type workload interface {
	// prepare readies the keys for the measurement.
	prepare(context.Context) error

	// operate performs one operation of a worker.
	operate(ctx context.Context, worker int, rnd *rand.Rand) error

	// finish verifies the keys, if the user asked for that, and completes the result.
	finish(context.Context, *report) error
}

// run is a run in progress.
type run struct {
	*options
	client *client.Client
	filler []byte

	latencies            []sharedHistogram
	ops, errors, unknown atomic.Int64
	firstErr             atomic.Pointer[string]
}

func newRun(o *options, c *client.Client) *run {
	r := &run{options: o, client: c, filler: make([]byte, o.valueSize)}
	for i := range r.filler {
		r.filler[i] = byte(rand.Uint32())
	}
	r.latencies = make([]sharedHistogram, min(o.inflight, maxHistograms))
	for i := range r.latencies {
		r.latencies[i].Histogram = newHistogram()
	}
	return r
}

func (r *run) run(ctx context.Context, load workload) (*report, error) {
	if err := load.prepare(ctx); err != nil {
		return nil, err
	}
	p := newPace(r.rate, r.duration)
	result := r.result(r.measure(ctx, load, p))
	if r.rate > 0 {
		result.Rate, result.NotStarted = r.rate, new(p.notStarted())
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return result, load.finish(ctx, result)
}

func (r *run) key(i int) []byte { return fmt.Appendf(nil, "%s%09d", r.prefix, i) }

// value returns the version followed by the shared filler.
func (r *run) value(version uint64) []byte {
	v := append([]byte(nil), r.filler...)
	binary.LittleEndian.PutUint64(v, version)
	return v
}

// longestLatency is the range of a histogram. Behind a rate, operations may wait for most of a run.
const longestLatency = 24 * time.Hour

// maxHistograms limits the memory of a run, because a histogram takes over 200 KiB. More workers
// share them.
const maxHistograms = 256

// sharedHistogram holds latencies in microseconds.
type sharedHistogram struct {
	mu sync.Mutex
	*hdrhistogram.Histogram
}

func (h *sharedHistogram) record(latency time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_ = h.RecordValue(min(latency.Microseconds()+1, longestLatency.Microseconds())) // within its range
}

// measure runs the workers and merges their latencies.
func (r *run) measure(ctx context.Context, load workload, p *pace) (*hdrhistogram.Histogram, time.Duration) {
	var wg sync.WaitGroup
	for w := range r.inflight {
		wg.Go(func() {
			h := &r.latencies[w%len(r.latencies)]
			rnd := rand.New(rand.NewPCG(rand.Uint64(), uint64(w)))
			for due, ok := p.next(ctx); ok; due, ok = p.next(ctx) {
				if err := load.operate(ctx, w, rnd); err == nil {
					r.ops.Add(1)
					h.record(time.Since(due))
				} else if ctx.Err() == nil {
					r.failed(err)
				}
			}
		})
	}
	wg.Wait()
	took, all := time.Since(p.begin), newHistogram()
	for i := range r.latencies {
		all.Merge(r.latencies[i].Histogram)
	}
	return all, took
}

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, longestLatency.Microseconds(), 3)
}

func (r *run) failed(err error) {
	text := err.Error()
	r.firstErr.CompareAndSwap(nil, &text)
	r.errors.Add(1)
	if client.IsOutcomeUnknown(err) {
		r.unknown.Add(1)
	}
}

func (r *run) result(h *hdrhistogram.Histogram, took time.Duration) *report {
	result := &report{
		Op: r.op, Inflight: r.inflight, ValueSize: r.valueSize, Keys: r.keys, Seconds: took.Seconds(),
		Ops: r.ops.Load(), Errors: r.errors.Load(), Unknown: r.unknown.Load(),
		OpsPerSec: float64(r.ops.Load()) / took.Seconds(),
		P50:       float64(h.ValueAtQuantile(50)), P95: float64(h.ValueAtQuantile(95)), P99: float64(h.ValueAtQuantile(99)), Max: float64(h.Max()),
	}
	if first := r.firstErr.Load(); first != nil {
		result.FirstErr = *first
	}
	return result
}
