package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/tests/measure"
)

// An experiment is what one scenario runs on.
type experiment struct {
	*production
	sizes
	turns      int    // of each side
	profileDir string // or empty
}

// A target is the side of an experiment, or one of two keyspaces of our side, in one run.
type target struct {
	experiment
	side     side
	profiled bool
}

// alternate lets two targets take turns. Profiles come from one more run of the first.
func (e experiment) alternate(ctx context.Context, both [2]target, against string, run oneRun) (row, error) {
	runOn := func(i int) (result, error) {
		r, err := run(ctx, both[i])
		if err != nil {
			return r, fmt.Errorf("%s: %w", both[i].side.name(), err)
		}
		return r, nil
	}

	runs, err := measure.Alternate(e.turns, runOn)
	if err == nil && e.profileDir != "" {
		both[0].profiled = true
		_, err = runOn(0)
	}
	return row{Ours: runs[0], Against: against, Theirs: runs[1]}, err
}

// fillOnce writes the data that several scenarios share, unless that was done under the same name.
// It then waits, so that the folds and compactions of these writes do not count in a run.
func (e experiment) fillOnce(ctx context.Context, name string, fill func() error) error {
	if e.filled[name] {
		return nil
	}
	if err := fill(); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	e.filled[name] = true
	return awaitQuiet(ctx, e.side, quietAfterFill)
}

// repeat measures callers that repeat a read, after a warm-up.
func (t target) repeat(ctx context.Context, callers int, read func() error) (result, error) {
	return t.repeatAfter(ctx, t.warmUp()/2, callers, func(int) error { return read() })
}

// repeatAfter measures callers that repeat a request, which they have sent for a warm-up too.
func (t target) repeatAfter(ctx context.Context, warmUp time.Duration, callers int, request func(caller int) error) (result, error) {
	var times timings
	run := func(d time.Duration) (int64, error) {
		sent, err := measure.Load{Workers: callers, Duration: d}.Run(func(caller int, begin time.Time) error {
			defer times.addSince(begin)
			return request(caller)
		})
		return int64(sent.Requests), err
	}

	if _, err := run(warmUp); err != nil {
		return result{}, err
	}
	times.take()

	r, err := t.measure(ctx, func() (int64, error) { return run(t.duration) })
	r.P50, r.P99 = times.take()
	return r, err
}

func (t target) client() *clientv3.Client { return t.api.at(0) }

// measure is [metered] for the target.
func (t target) measure(ctx context.Context, work func() (ops int64, _ error)) (result, error) {
	return t.observe(ctx, func() (result, error) { return metered(ctx, t.side, work) })
}

// measureLoad runs a load on s, which is the target's side or wraps it.
func (t target) measureLoad(ctx context.Context, s side, l load) (result, error) {
	if err := l.prepare(ctx, s); err != nil {
		return result{}, err
	}
	l.warmUp = 0
	return t.observe(ctx, func() (result, error) { return l.measure(ctx, s) })
}

// observe takes the profiles of a run, if they are wanted.
func (t target) observe(ctx context.Context, run func() (result, error)) (r result, err error) {
	if !t.profiled {
		return run()
	}

	err = profileDuring(ctx, t.side.(ourSide), t.profileDir, t.duration, func() (err error) {
		r, err = run()
		return err
	})
	return r, err
}

type etcdClients []*clientv3.Client

// dialEach returns n connected clients with one endpoint each. They take the endpoints in turn.
func (e *etcd) dialEach(ctx context.Context, n int) (all etcdClients, _ error) {
	for i := range n {
		c, err := e.dial(e.endpoints[i%len(e.endpoints)])
		if err == nil {
			all = append(all, c)
			_, err = c.Get(ctx, string(key(0)))
		}
		if err != nil {
			all.close()
			return nil, err
		}
	}
	return all, nil
}

func (all etcdClients) close() {
	for _, c := range all {
		_ = c.Close() // it only ends watches and renewals
	}
}

// openWatch returns when the server has created the watch.
func openWatch(ctx context.Context, c *clientv3.Client, key string, o ...clientv3.OpOption) (clientv3.WatchChan, error) {
	events := c.Watch(ctx, key, append(o, clientv3.WithCreatedNotify())...)
	if first := <-events; !first.Created || first.Err() != nil {
		return nil, errors.Join(fmt.Errorf("the watch of %q was not created", key), first.Err(), ctx.Err())
	}
	return events, nil
}

// forEach calls work with the numbers below n, and stops after a failure.
func forEach(n, atOnce int, work func(i int) error) error {
	all, failed := errgroup.WithContext(context.Background())
	all.SetLimit(atOnce)
	for i := 0; i < n && failed.Err() == nil; i++ {
		all.Go(func() error { return work(i) })
	}
	return all.Wait()
}

// timings collects the durations of concurrent calls.
type timings struct {
	mu  sync.Mutex
	all []time.Duration
}

func (t *timings) addSince(begin time.Time) {
	elapsed := time.Since(begin)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(t.all, elapsed)
}

// take returns the median and the p99, and forgets the durations.
func (t *timings) take() (p50, p99 time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	all := t.all
	t.all = nil
	if len(all) == 0 {
		return 0, 0
	}
	return measure.Median(all), measure.Percentile(all, 99)
}
