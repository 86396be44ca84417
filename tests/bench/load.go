package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
)

// load is one kind of work, closed loop: each worker sends its next request when
// the last one was answered.
type load struct {
	op        string // see worker.once
	inFlight  int    // workers
	first     int    // the number of the first key
	keys      int
	valueSize int
	duration  time.Duration
	perKey    bool // each key of a txn counts as an operation; those of a scan always do

	afterWrites bool          // puts for the same duration precede each run
	warmUp      time.Duration // the same load precedes each run for this long
	rate        float64       // if not 0, requests are due at this rate, and latencies count from then
	checks      int           // keys to read back; 0 means 2,000, and a negative number none
}

// result of one run.
type result struct {
	Rate     float64            `json:"ops_per_second"`
	P50      time.Duration      `json:"p50_ns"`
	P99      time.Duration      `json:"p99_ns"`
	CPU      time.Duration      `json:"cpu_ns_per_op"`
	Ops      int64              `json:"ops"`
	Checked  int                `json:"read_back"`
	Counters map[string]float64 `json:"counters_per_op,omitempty"`

	// Parts of CPU.
	SchedulerCPU time.Duration `json:"scheduler_cpu_ns_per_op,omitempty"`
	LoadCPU      time.Duration `json:"load_cpu_ns_per_op,omitempty"`
	StoreCPU     time.Duration `json:"store_cpu_ns_per_op,omitempty"`
	GatewayCPU   time.Duration `json:"gateway_cpu_ns_per_op,omitempty"`
	BackupCPU    time.Duration `json:"backup_cpu_ns_per_op,omitempty"`

	OtherCores float64 `json:"other_cores"` // that the rest of the machine has kept busy

	latency *hdrhistogram.Histogram // in microseconds
	special map[string]float64      // the figures that only this load has, by name
}

const (
	txnKeys  = 3    // of a transaction
	scanRows = 1000 // of a scan
)

// minValueSize holds the key's number and the run's.
const minValueSize = 16

func key(i int) []byte { return fmt.Appendf(nil, "bench/%08d", i) }

// maxValueSize is a sixteenth of the noise, so that neighbours rarely share some of it.
const maxValueSize = 1 << 20

// noise does not compress. Cutting values out of it costs the load next to nothing.
var noise = sync.OnceValue(func() []byte {
	b := make([]byte, 16*maxValueSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
})

// value says which key it belongs to and which write it was; the rest is noise.
func value(size, key int, stamp uint64, r *rand.Rand) []byte {
	v := slices.Clone(noise()[r.IntN(15*maxValueSize):][:size])
	binary.BigEndian.PutUint64(v, uint64(key))
	binary.BigEndian.PutUint64(v[8:], stamp)
	return v
}

// worker is one request after the other, on keys that no other worker writes.
type worker struct {
	id      int
	rand    *rand.Rand
	latency *hdrhistogram.Histogram
	ops     int64
	written map[int][]byte // what this run put, and was acknowledged
}

// newWorker returns a worker with a new sequence of keys. Caches would remember that of an earlier run.
func newWorker(id int) *worker {
	return &worker{id: id, rand: rand.New(rand.NewPCG(rand.Uint64(), uint64(id))), latency: hdrhistogram.New(1, int64(time.Minute/time.Microsecond), 3), written: map[int][]byte{}}
}

// own is a random key of this worker in one of several equal parts of all keys. With fewer
// keys than workers some share one; they read it back loosely.
func (w *worker) own(l load, part, parts int) int {
	keys := l.keys / parts
	share := max(1, keys/l.inFlight)
	return l.first + part*keys + (w.id*share+w.rand.IntN(share))%keys
}

// neighbours returns the numbers of consecutive keys of this worker, for one transaction.
func (w *worker) neighbours(l load) []int {
	groups := load{keys: l.keys / txnKeys, inFlight: l.inFlight}
	first := l.first + txnKeys*w.own(groups, 0, 1)
	return []int{first, first + 1, first + 2}
}

// inserted is the number of the last key that an insert has used. They lie above all others.
var inserted atomic.Int64

const firstInserted = 10_000_000

// once makes one request, and returns how many operations it counts for.
func (w *worker) once(ctx context.Context, l load, s side, get reader, stamp uint64) (int, error) {
	switch l.op {
	case "get": // in one transaction for the whole run
		return 1, w.read(ctx, l, get)
	case "lone-get":
		return 1, w.read(ctx, l, s.get)
	case "latest":
		return 1, w.read(ctx, l, s.(transactor).getLatest)
	case "modify":
		return 1, w.modify(ctx, l, s.(transactor), stamp)
	case "prefix":
		return 1, w.write(ctx, l, s, stamp, w.neighbours(l)...)
	case "scan":
		rows := min(scanRows, l.keys)
		k := l.first + w.rand.IntN(l.keys-rows+1)
		n, err := s.scan(ctx, w.id, key(k), rows)
		if err == nil && n != rows {
			err = fmt.Errorf("a scan from %s finds %d rows of %d", key(k), n, rows)
		}
		return n, err
	case "insert":
		return 1, w.write(ctx, l, s, stamp, firstInserted+int(inserted.Add(1)))
	case "txn":
		err := w.write(ctx, l, s, stamp, w.own(l, 0, txnKeys), w.own(l, 1, txnKeys), w.own(l, 2, txnKeys))
		if l.perKey {
			return txnKeys, err
		}
		return 1, err
	}
	return 1, w.write(ctx, l, s, stamp, w.own(l, 0, 1))
}

func (w *worker) read(ctx context.Context, l load, get reader) error {
	k := l.first + w.rand.IntN(l.keys)
	v, err := get(ctx, w.id, key(k))
	if err != nil {
		return err
	}
	return l.checkValue(k, v)
}

func (l load) checkValue(k int, v []byte) error {
	if len(v) != l.valueSize || binary.BigEndian.Uint64(v) != uint64(k) {
		return fmt.Errorf("%s holds a value of another key", key(k))
	}
	return nil
}

// modify reads one key and replaces its value, atomically.
func (w *worker) modify(ctx context.Context, l load, s transactor, stamp uint64) error {
	k := w.own(l, 0, 1)
	next := value(l.valueSize, k, stamp, w.rand)
	err := s.modify(ctx, w.id, key(k), func(old []byte) ([]byte, error) { return next, l.checkValue(k, old) })
	if err == nil {
		w.written[k] = next
	}
	return err
}

// write writes the keys with some numbers.
func (w *worker) write(ctx context.Context, l load, s side, stamp uint64, numbers ...int) (err error) {
	pairs := make([]client.Pair, len(numbers))
	for i, k := range numbers {
		pairs[i] = client.Pair{Key: key(k), Value: value(l.valueSize, k, stamp, w.rand)}
	}
	if len(pairs) == 1 {
		err = s.put(ctx, w.id, pairs[0].Key, pairs[0].Value)
	} else {
		err = s.commit(ctx, w.id, pairs)
	}
	if err != nil {
		return err
	}
	for i, k := range numbers {
		w.written[k] = pairs[i].Value
	}
	return nil
}

func (w *worker) run(ctx context.Context, l load, s side, p *measure.Pace) error {
	if v, ok := s.(viewer); ok && l.op == "get" {
		return v.view(ctx, func(get reader) error { return w.repeat(ctx, l, s, get, p) })
	}
	return w.repeat(ctx, l, s, s.get, p)
}

func (w *worker) repeat(ctx context.Context, l load, s side, get reader, p *measure.Pace) error {
	stamp := uint64(time.Now().UnixNano())
	return p.Repeat(func(due time.Time) error {
		stamp++
		ops, err := w.once(ctx, l, s, get, stamp)
		if err != nil {
			return err
		}

		w.ops += int64(ops)
		_ = w.latency.RecordValue(max(1, time.Since(due).Microseconds())) // beyond a minute the run has failed anyway
		return nil
	})
}

// prepare sends the requests that must precede a run.
func (l load) prepare(ctx context.Context, s side) (err error) {
	if l.afterWrites {
		l.op, l.afterWrites = "put", false
		_, err = l.measure(ctx, s)
	} else if l.warmUp > 0 {
		l.duration, l.warmUp, l.checks = l.warmUp, 0, -1
		_, err = l.measure(ctx, s)
	}
	return err
}

// measure runs the load once.
func (l load) measure(ctx context.Context, s side) (r result, err error) {
	if err := l.prepare(ctx, s); err != nil {
		return r, err
	}
	ctx, cancel := context.WithTimeout(ctx, l.duration+time.Minute)
	defer cancel()
	workers := make([]*worker, l.inFlight)
	for i := range workers {
		workers[i] = newWorker(i)
	}

	r, err = metered(ctx, s, func() (ops int64, err error) {
		begin := time.Now()
		p := &measure.Pace{Begin: begin, End: begin.Add(l.duration), Rate: l.rate}
		err = measure.Each(workers, func(w *worker) error { return w.run(ctx, l, s, p) })
		for _, w := range workers {
			ops += w.ops
		}
		return ops, err
	})
	if err != nil {
		return r, err
	}

	r.latency = hdrhistogram.New(1, int64(time.Minute/time.Microsecond), 3)
	for _, w := range workers {
		r.latency.Merge(w.latency)
	}
	r.P50 = time.Duration(r.latency.ValueAtQuantile(50)) * time.Microsecond
	r.P99 = time.Duration(r.latency.ValueAtQuantile(99)) * time.Microsecond
	r.Checked, err = l.readBack(ctx, s, workers)
	return r, err
}

// readBack compares some of what was acknowledged with what is there.
func (l load) readBack(ctx context.Context, s side, workers []*worker) (checked int, err error) {
	if l.checks < 0 || l.keys < l.inFlight*txnKeys { // if workers share keys, the last one to write is not known
		return 0, nil
	}
	checks := cmp.Or(l.checks, max(2000, len(workers)))
	most := max(1, checks/len(workers))
	for _, w := range workers[:min(checks, len(workers))] {
		left := most
		for k, want := range w.written {
			if left--; left < 0 {
				break
			}
			got, err := s.get(ctx, w.id, key(k))
			if err != nil {
				return checked, fmt.Errorf("read back: %w", err)
			}
			if !bytes.Equal(got, want) {
				return checked, fmt.Errorf("read back: %s does not hold what was acknowledged", key(k))
			}
			checked++
		}
	}
	return checked, nil
}

// fill writes every key once.
func (l load) fill(ctx context.Context, s side) error {
	workers := make([]*worker, min(64, l.keys))
	for i := range workers {
		workers[i] = newWorker(i)
	}
	return measure.Each(workers, func(w *worker) error {
		for k := l.first + w.id; k < l.first+l.keys; k += len(workers) {
			if err := s.put(ctx, w.id, key(k), value(l.valueSize, k, 0, w.rand)); err != nil {
				return err
			}
		}
		return nil
	})
}
