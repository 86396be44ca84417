package backups

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	smallWriters = 64

	// The lag rises and falls with each layer, so an interval needs many samples.
	samplesPerInterval = 40
)

// following is a source with its backup job, and a standby with its follower.
type following struct {
	t               *testing.T
	source, standby *site
	job, follower   *process.Process

	offered float64 // commits a second
	commits atomic.Int64
}

// startFollowing measures the source's highest rate before the standby exists, and then loads the standby.
func startFollowing(t *testing.T) *following {
	f, chain := &following{t: t, source: newMeasuredSite(t)}, t.TempDir()
	f.source.fillSmallKeys()
	f.source.incremental(chain, "--rate-limit=0")
	f.job = f.source.start("backup", "follow", chain, "-o=json", fmt.Sprint("--interval=", *layerInterval))
	f.source.awaitLayer(f.job, 0)

	highest, err := measure.Load{Workers: smallWriters, Duration: 2 * *layerInterval}.Run(func(int, time.Time) error { return f.commit() })
	require.NoError(t, err)
	f.offered = *loadShare * highest.Rate()
	t.Logf("highest rate of the source with its backup job: %.0f commits of one key a second", highest.Rate())

	// The first load includes these writes, so that the standby does not begin with a backlog.
	f.source.awaitLayer(f.job, f.source.now())
	f.standby = newMeasuredSite(t)
	var took time.Duration
	f.follower, took = f.standby.loadAsStandby(chain)
	t.Logf("first load of %d keys: %.1f s", *figureKeys, took.Seconds())

	loaded := time.Now()
	f.source.await(func() error {
		if reached := f.standby.sampleLag().reached; reached.Before(loaded) {
			return fmt.Errorf("the standby is still at %v", reached)
		}
		return nil
	})
	return f
}

func (f *following) commit() error {
	err := f.source.Write(f.source.ctx, []bulk.Row{randomRow(rand.IntN(*figureKeys))})
	if err == nil {
		f.commits.Add(1)
	}
	return err
}

// offer writes at the offered rate until stop is called.
func (f *following) offer() (stop func()) {
	ctx, cancel := context.WithCancel(f.source.ctx)
	ended := make(chan error, 1)
	go func() {
		_, err := measure.Load{Workers: smallWriters, Duration: 24 * time.Hour, Rate: f.offered}.Run(func(int, time.Time) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return f.commit()
		})
		ended <- err
	}()

	return func() {
		select {
		case err := <-ended:
			require.NoError(f.t, err, "the load has ended early")
		default:
			cancel()
			require.ErrorIs(f.t, <-ended, context.Canceled)
		}
		cancel()
	}
}

// countCommits returns a function that reports the commits a second since this call.
func (f *following) countCommits() (rate func() float64) {
	before, began := f.commits.Load(), time.Now()
	return func() float64 { return float64(f.commits.Load()-before) / time.Since(began).Seconds() }
}

// countCPU returns a function that reports the cores that each party has used since this call.
func (f *following) countCPU() (cores func() string) {
	parties := []struct {
		name string
		used func() (time.Duration, error)
	}{
		{"source", f.source.cluster.CPU},
		{"backup job", f.job.CPU},
		{"follower", f.follower.CPU},
		{"standby", f.standby.cluster.CPU},
		{"writers", func() (time.Duration, error) { return process.CPU(os.Getpid()) }},
	}
	read := func() (all []time.Duration) {
		for _, p := range parties {
			used, err := p.used()
			require.NoError(f.t, err, p.name)
			all = append(all, used)
		}
		return all
	}

	before, began := read(), time.Now()
	return func() string {
		var texts []string
		for i, used := range read() {
			texts = append(texts, fmt.Sprintf("%s %.2f", parties[i].name, (used-before[i]).Seconds()/time.Since(began).Seconds()))
		}
		return strings.Join(texts, ", ")
	}
}

// lagsFor samples the lag for a time, in seconds.
func (f *following) lagsFor(d time.Duration) (lags []float64) {
	tick := time.Tick(*layerInterval / samplesPerInterval)
	for began := time.Now(); time.Since(began) < d; <-tick {
		lags = append(lags, f.standby.sampleLag().seconds)
	}
	return lags
}

func (f *following) measureLag() {
	defer f.offer()()
	rate, cores := f.countCommits(), f.countCPU()

	for _, third := range []string{"first", "middle", "last"} {
		lags := f.lagsFor(*lagTime / 3)
		f.t.Logf("lag in the %s third: median %.1f s, highest %.1f s (goal 30 s, and not growing)", third, measure.Median(lags), slices.Max(lags))
	}
	f.t.Logf("commits a second: %.0f offered, which is %g of the highest rate, and %.0f achieved", f.offered, *loadShare, rate())
	f.t.Logf("cores used: %s", cores())
}

// measureCatchUp takes the highest lag of the two intervals before the outage as the usual lag.
func (f *following) measureCatchUp() {
	defer f.offer()()
	usual := slices.Max(f.lagsFor(2 * *layerInterval))

	require.NoError(f.t, f.follower.Stop(time.Minute))
	rate := f.countCommits()
	time.Sleep(*outageTime) //sleep: the length of the outage is what the run sets
	first := f.standby.sampleLag()
	f.t.Logf("lag: at most %.1f s before the outage, and %.1f s after %v at %.0f commits a second", usual, first.seconds, *outageTime, rate())

	f.follower = f.standby.start(f.follower.Args...)
	rate, cores := f.countCommits(), f.countCPU()
	last, caughtUp := f.awaitLag(first, usual)

	took, applied := last.at.Sub(first.at).Seconds(), last.reached.Sub(first.reached).Seconds()
	if caughtUp {
		f.t.Logf("the lag is usual again after %.1f s", took)
	} else {
		f.t.Logf("the standby has not caught up: its lag is %.1f s after %.1f s", last.seconds, took)
	}
	f.t.Logf("seconds of the source applied per second: %.2f (goal 2), which is %.1f s in %.1f s", applied/took, applied, took)
	f.t.Logf("commits a second meanwhile: %.0f offered, and %.0f achieved", f.offered, rate())
	f.t.Logf("cores used meanwhile: %s", cores())
}

// awaitLag returns the first sample that shows a step of the follower and at most the usual lag. If
// the standby is far slower than its goal, awaitLag gives up, and returns the sample of the last step.
func (f *following) awaitLag(first lagSample, usual float64) (last lagSample, caughtUp bool) {
	limit := max(3**outageTime, time.Minute)
	tick := time.Tick(*layerInterval / samplesPerInterval)
	for last = first; time.Since(first.at) < limit; <-tick {
		sample := f.standby.sampleLag()
		if !sample.reached.After(last.reached) {
			continue
		}
		if sample.seconds <= usual {
			return sample, true
		}
		last = sample
	}

	require.True(f.t, last.reached.After(first.reached), "the follower has applied nothing in %v: %s", limit, f.follower.Tail(20))
	return last, false
}
