package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/kv/client"
)

// benchExtra is the time allowed for filling before the measurement and verifying after it.
const benchExtra = 10 * time.Minute

// benchOptions describe one run.
type benchOptions struct {
	op          string
	inflight    int
	connections int
	valueSize   int
	keys        int
	duration    time.Duration
	prefix      string
	verify      bool
	fill        bool
}

// benchResult is the outcome of one run.
type benchResult struct {
	Op        string  `json:"op"`
	Inflight  int     `json:"inflight"`
	ValueSize int     `json:"value_size"`
	Keys      int     `json:"keys"`
	Seconds   float64 `json:"seconds"`
	Ops       int64   `json:"ops"`
	OpsPerSec float64 `json:"ops_per_second"`
	Errors    int64   `json:"errors"`
	Unknown   int64   `json:"outcome_unknown"`
	P50       float64 `json:"p50_us"`
	P95       float64 `json:"p95_us"`
	P99       float64 `json:"p99_us"`
	Max       float64 `json:"max_us"`
	Verified  *int    `json:"verified,omitempty"`
	FirstErr  string  `json:"first_error,omitempty"`
}

func (a *app) bench() *cobra.Command {
	c := &cobra.Command{
		Use:   "bench",
		Short: "Measure a cluster",
		Args:  subcommand,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(a.benchRaw())
	return c
}

func (o *benchOptions) check() error {
	switch {
	case o.op != "put" && o.op != "get" && o.op != "mixed":
		return &usageError{fmt.Errorf("--op %q is not put, get or mixed", o.op)}
	case o.inflight < 1 || o.inflight > 100_000:
		return &usageError{fmt.Errorf("--inflight %d is not between 1 and 100000", o.inflight)}
	case o.connections < 1 || o.connections > 1000:
		return &usageError{fmt.Errorf("--connections %d is not between 1 and 1000", o.connections)}
	case o.valueSize < 8 || o.valueSize > 4<<20:
		return &usageError{fmt.Errorf("--value-size %d is not between 8 and %d", o.valueSize, 4<<20)}
	case o.keys < o.inflight || o.keys > 100_000_000:
		return &usageError{fmt.Errorf("--keys %d is not between --inflight and 100000000", o.keys)}
	case o.duration <= 0:
		return &usageError{fmt.Errorf("--duration %v is not positive", o.duration)}
	}
	return nil
}

func (a *app) printBench(r *benchResult) {
	a.printf("%s: %d in flight, %d bytes, %d keys, %.1f s\n", r.Op, r.Inflight, r.ValueSize, r.Keys, r.Seconds)
	a.printf("%.0f ops/s   p50 %s   p95 %s   p99 %s   max %s\n", r.OpsPerSec, micros(r.P50), micros(r.P95), micros(r.P99), micros(r.Max))
	a.printf("%d operations, %d failed, %d of them with an unknown outcome\n", r.Ops, r.Errors, r.Unknown)
	if r.Verified != nil {
		a.printf("%d keys read back as they were written\n", *r.Verified)
	}
}

func micros(us float64) string {
	return time.Duration(us * float64(time.Microsecond)).Round(time.Microsecond).String()
}

// benchRun is a run in progress. Worker w owns the keys whose index is w modulo the number of
// workers, so it knows their values.
type benchRun struct {
	*benchOptions
	client   *client.Client
	filler   []byte
	versions []uint64 // per key: the last acknowledged version, 0 for none, or unsure

	ops, errors, unknown atomic.Int64
	firstErr             atomic.Pointer[string]
}

func (o *benchOptions) run(ctx context.Context, c *client.Client) (*benchResult, error) {
	r := &benchRun{benchOptions: o, client: c, filler: make([]byte, o.valueSize), versions: make([]uint64, o.keys)}
	for i := range r.filler {
		r.filler[i] = byte(rand.Uint32())
	}
	if o.op != "put" && o.fill {
		if err := r.fillAll(ctx); err != nil {
			return nil, err
		}
	}
	latencies, took := r.measure(ctx)
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	result := r.result(latencies, took)
	if o.verify {
		n, err := r.readBack(ctx)
		if err != nil {
			return nil, err
		}
		result.Verified = &n
	}
	return result, nil
}

func (r *benchRun) key(i int) []byte { return fmt.Appendf(nil, "%s%09d", r.prefix, i) }

// value returns the version followed by the shared filler.
func (r *benchRun) value(version uint64) []byte {
	v := append([]byte(nil), r.filler...)
	for i := range 8 {
		v[i] = byte(version >> (8 * i))
	}
	return v
}

// measure runs the workers and merges their latencies.
func (r *benchRun) measure(ctx context.Context) (*hdrhistogram.Histogram, time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all := newHistogram()
	var (
		mu   sync.Mutex
		wg   sync.WaitGroup
		stop atomic.Bool
	)
	begin := time.Now()
	timer := time.AfterFunc(r.duration, func() { stop.Store(true) })
	defer timer.Stop()
	for w := range r.inflight {
		wg.Go(func() {
			h := newHistogram()
			rnd := rand.New(rand.NewPCG(rand.Uint64(), uint64(w)))
			for !stop.Load() && ctx.Err() == nil {
				r.one(ctx, w, rnd, h)
			}
			mu.Lock()
			defer mu.Unlock()
			all.Merge(h)
		})
	}
	wg.Wait()
	return all, time.Since(begin)
}

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, 120_000_000, 3) }

// one performs one operation on a key of worker w.
func (r *benchRun) one(ctx context.Context, w int, rnd *rand.Rand, h *hdrhistogram.Histogram) {
	i := w + r.inflight*rnd.IntN((r.keys-w+r.inflight-1)/r.inflight)
	begin := time.Now()
	var err error
	if r.op == "put" || r.op == "mixed" && rnd.IntN(2) == 0 {
		err = r.put(ctx, i)
	} else {
		_, _, err = r.client.Get(ctx, r.key(i))
	}
	if err != nil {
		if ctx.Err() == nil {
			r.failed(err)
		}
		return
	}
	r.ops.Add(1)
	_ = h.RecordValue(min(time.Since(begin).Microseconds()+1, 120_000_000)) // within its range
}

func (r *benchRun) failed(err error) {
	text := err.Error()
	r.firstErr.CompareAndSwap(nil, &text)
	r.errors.Add(1)
	if client.IsOutcomeUnknown(err) {
		r.unknown.Add(1)
	}
}

func (r *benchRun) result(h *hdrhistogram.Histogram, took time.Duration) *benchResult {
	result := &benchResult{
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
