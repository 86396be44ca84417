package collection_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/gc"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	latency     = flag.Bool("latency", false, "run TestLatencyDuringCollection")
	oldVersions = flag.Int("versions", 1_000_000, "old ones that it collects")
	window      = flag.Duration("window", 3*time.Second, "of which it takes one p99")
	pairs       = flag.Int("pairs", 25, "of windows")
	goals       = flag.Bool("goals", true, "fail if the goal of latency is missed")
)

const (
	inFlight = 256 // at most

	// The stores delete this many rows per second in the windows that count as without collection.
	// At a lower rate they would be slow to notice the next change.
	pausedRate = gc.DefaultRate / 50
)

// The load updates the keys that are being collected. Windows with and without collection take
// turns, which cancels the host's changes of speed. The result is the median ratio of their p99.
func TestLatencyDuringCollection(t *testing.T) {
	if !*latency {
		t.Skip("`make bench NAME=gc-latency` runs this")
	}
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) { latencyDuringCollection(t, engine) })
	}
}

func latencyDuringCollection(t *testing.T, engine string) {
	c, db := start(t, t.TempDir(), engine, "FLOTILLA_GC_ENABLE=false", "FLOTILLA_GC_LIFE_TIME=1s", "FLOTILLA_GC_RUN_INTERVAL=500ms", "FLOTILLA_GC_POLL_INTERVAL=1s")
	api := admin.NewClient("http://"+c.Scheduler.Status, http.DefaultClient.Do)
	w := newWriter(db, 100, 1000)
	writeUntil := func(versions int) client.Timestamp {
		for w.written < versions {
			require.NoError(t, w.next(t.Context()))
		}
		now, err := db.Now(t.Context())
		require.NoError(t, err)
		return now
	}
	writtenOnce := writeUntil(*keyCount)
	writeUntil(*keyCount + *oldVersions)
	l := &load{t: t, db: db}
	var rates []float64
	for range 5 {
		rates = append(rates, float64(len(l.run(0)))/window.Seconds())
	}
	capacity := measure.Median(rates)
	t.Logf("%s: capacity %.0f updates a second, the median of %.0f", engine, capacity, rates)
	setRate := func(rate int) {
		for _, s := range c.Stores {
			answer, err := http.Post("http://"+s.Status+"/config", "application/json", strings.NewReader(fmt.Sprintf(`{"gc.rows-per-sec": %d}`, rate)))
			require.NoError(t, err)
			require.NoError(t, answer.Body.Close())
			require.Equal(t, http.StatusOK, answer.StatusCode)
		}
	}
	p99 := func(rate int) time.Duration {
		setRate(rate)
		return measure.Percentile(l.run(capacity/2), 99)
	}
	waits := func(i int) bool { // keys are collected in order
		h, err := db.History(t.Context(), key(i))
		return assert.NoError(t, err) && h.Records[len(h.Records)-1].Start < writtenOnce
	}
	setRate(pausedRate)
	_, _, err := api.RunGC(t.Context())
	require.NoError(t, err)
	wait.Until(t, "collection has begun", func() bool { return !waits(0) })
	var without, during []time.Duration
	for i := 0; i < *pairs && waits(*keyCount-1); i++ {
		without, during = append(without, p99(pausedRate)), append(during, p99(gc.DefaultRate))
	}
	ratio := measure.Ratio(during, without)
	t.Logf("%s: p99 without collection %v, with it %v", engine, without, during)
	t.Logf("%s: median p99 %v without, %v with; ratio %.2f [%.2f, %.2f]", engine, measure.Median(without), measure.Median(during), ratio.Median, ratio.Low, ratio.High)
	t.Logf("%s: %d of %d keys were collected meanwhile", engine, sort.Search(*keyCount, waits), *keyCount)
	if *goals {
		assert.LessOrEqual(t, ratio.Median, 1.3)
	}

	setRate(0)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	require.NoError(t, process.Poll(ctx, 2*time.Second, func() error {
		if waits(*keyCount - 1) {
			return errors.New("collection does not end")
		}
		return checkEstimates(ctx, api)
	}))
}

// checkEstimates collects the load's versions too, so that each key has one row left. A store
// measures a region again when half of its rows are gone, so an estimate may stay twice too high.
func checkEstimates(ctx context.Context, api *admin.Client) error {
	if _, _, err := api.RunGC(ctx); err != nil {
		return err
	}
	regions, _, err := api.Regions(ctx, nil, 100)
	if err != nil {
		return err
	}

	reported := 0
	for _, r := range regions.Regions {
		reported += int(r.ApproximateKeys)
	}
	if reported < *keyCount/2 || reported > *keyCount*2 {
		return fmt.Errorf("the regions report %d rows for %d keys", reported, *keyCount)
	}
	return nil
}

// load updates one key in each transaction.
type load struct {
	t       *testing.T
	db      *client.Client
	updates atomic.Int64
}

// run sends updates for one window, at a rate or, if that is 0, at full speed. It returns their
// latencies, which count from the time at which each was due.
func (l *load) run(rate float64) []time.Duration {
	var took [inFlight][]time.Duration
	_, err := measure.Load{Workers: inFlight, Duration: *window, Rate: rate}.Run(func(i int, due time.Time) error {
		k := key(int(l.updates.Add(1)) * stride % *keyCount)
		err := l.db.Update(l.t.Context(), func(tx *client.Tx) error { return tx.Put(k, make([]byte, 100)) })
		took[i] = append(took[i], time.Since(due).Round(10*time.Microsecond))
		return err
	})
	require.NoError(l.t, err)
	return slices.Concat(took[:]...)
}
