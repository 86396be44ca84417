package collection_test

import (
	"flag"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

var (
	latency     = flag.Bool("latency", false, "run TestLatencyDuringCollection")
	oldVersions = flag.Int("versions", 1_000_000, "old ones that it collects")
	window      = flag.Duration("window", 5*time.Second, "of which it takes one p99")
)

const (
	inFlight = 256 // at most
	quiet    = 6   // windows before the collection, and after it
)

// The load updates the keys that are being collected. The test compares the medians of the p99 of
// its windows, with and without collection.
func TestLatencyDuringCollection(t *testing.T) {
	if !*latency {
		t.Skip("`make gc-latency` runs this")
	}
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) { latencyDuringCollection(t, engine) })
	}
}

func latencyDuringCollection(t *testing.T, engine string) {
	c, db := start(t, t.TempDir(), engine, "FLOTILLA_GC_ENABLE=false", "FLOTILLA_GC_LIFE_TIME=1s", "FLOTILLA_GC_RUN_INTERVAL=500ms", "FLOTILLA_GC_POLL_INTERVAL=1s")
	api := admin.NewClient("http://"+c.Scheduler.Status, http.DefaultClient.Do)
	for w := newWriter(db, 100, 1000); w.written < *keyCount+*oldVersions; {
		require.NoError(t, w.next(t.Context()))
	}
	l := &load{t: t, db: db}
	capacity := float64(len(l.run(0))) / window.Seconds()
	t.Logf("%s: capacity %.0f updates a second", engine, capacity)
	var without, during []time.Duration
	measure := func(p99s *[]time.Duration) {
		took := l.run(capacity / 2)
		*p99s = append(*p99s, took[len(took)*99/100])
	}
	// Keys are collected in order, so the last key's history shows the end.
	records := func() int { return records(t.Context(), t, db, *keyCount-1, *keyCount) }
	for range quiet {
		measure(&without)
	}
	before, began := records(), time.Now()
	_, _, err := api.RunGC(t.Context())
	require.NoError(t, err)
	for now := before; now >= before; now = records() {
		require.Less(t, time.Since(began), 10*time.Minute, "collection does not end")
		before = now
		measure(&during)
	}
	took := time.Since(began)
	for range quiet {
		measure(&without)
	}
	t.Logf("%s: p99 without collection %v, during its %v %v", engine, without, took.Round(time.Second), during)
	ratio := float64(median(during)) / float64(median(without))
	t.Logf("%s: median p99 %v without, %v during: ratio %.2f", engine, median(without), median(during), ratio)

	regions, _, err := api.Regions(t.Context(), nil, 100)
	require.NoError(t, err)
	reported := 0
	for _, r := range regions.Regions {
		reported += int(r.ApproximateKeys)
	}
	written := *keyCount + *oldVersions + int(l.updates.Load())
	t.Logf("%s: %d versions were written, and the regions report %d rows", engine, written, reported)
	assert.Less(t, reported, written-*oldVersions/2)
}

func median(d []time.Duration) time.Duration { return slices.Sorted(slices.Values(d))[len(d)/2] }

// load updates one key in each transaction.
type load struct {
	t       *testing.T
	db      *client.Client
	updates atomic.Int64
}

// run sends updates for one window, at a rate or, if that is 0, at full speed. It returns their
// sorted latencies, which count from the time at which each was due.
func (l *load) run(rate float64) []time.Duration {
	var (
		workers sync.WaitGroup
		sent    atomic.Int64
		took    [inFlight][]time.Duration
	)
	began, ctx := time.Now(), l.t.Context()
	for i := range inFlight {
		workers.Go(func() {
			for {
				due := time.Now()
				if rate > 0 {
					due = began.Add(time.Duration(float64(sent.Add(1)) / rate * float64(time.Second)))
				}
				if due.Sub(began) > *window || env.Real().Sleep(ctx, time.Until(due)) != nil {
					return
				}
				k := key(int(l.updates.Add(1)) * stride % *keyCount)
				if !assert.NoError(l.t, l.db.Update(ctx, func(tx *client.Tx) error { return tx.Put(k, make([]byte, 100)) })) {
					return
				}
				took[i] = append(took[i], time.Since(due).Round(10*time.Microsecond))
			}
		})
	}
	workers.Wait()
	return slices.Sorted(slices.Values(slices.Concat(took[:]...)))
}
