package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/measure"
)

const sizeCallers = 64 // of gets and updates

// A sizeTask is measured on each cluster of a state.
type sizeTask struct {
	name    string
	run     func(r *sizeRun, ctx context.Context, task string) error
	etcdAPI bool // Flotilla's own API has no such request
}

// The first two tasks use different endpoints, so that neither prepares a gateway for the other.
var sizeTasks = []sizeTask{
	{"first-count", firstTime(0, countKeys), true},
	{"first-page", firstTime(1, readFirstPage), true},
	{"count", laterTimes(countKeys), true},
	{"page", laterTimes(readFirstPage), true},
	{"keys", (*sizeRun).listKeys, false},
	{"list", (*sizeRun).listObjects, false},
	{"gets", manyCallers((*sizeCluster).getRandom), false},
	{"updates", manyCallers((*sizeCluster).updateRandom), false},
}

func sizeTaskNames() []string {
	names := []string{"load"}
	for _, t := range sizeTasks {
		names = append(names, t.name)
	}
	return append(names, "restart", "backup", "replace", "restore", "import", "apiserver")
}

func (r *sizeRun) runTasks(ctx context.Context) error {
	if err := r.loadAll(ctx, func(c *sizeCluster) error { return c.load(ctx, r.data) }); err != nil {
		return err
	}
	for _, c := range r.clusters {
		c.contents.written.Store(r.data.bytes())
	}
	if err := r.takeFootprint(ctx, "after loading"); err != nil {
		return err
	}

	tasks := filter(sizeTasks, func(t sizeTask) bool { return r.wants(t.name) && !(t.etcdAPI && r.state.native) })
	for _, t := range tasks {
		if err := t.run(r, ctx, t.name); err != nil {
			return err
		}
	}
	if len(tasks) > 0 {
		for _, c := range r.clusters {
			c.awaitIdle(ctx, r.rest)
		}
		if err := r.takeFootprint(ctx, "afterwards"); err != nil {
			return err
		}
	}

	if r.wants("restart") {
		return r.inTurns(ctx, "restart", r.longPairs, func(c *sizeCluster) (values, error) { return c.restart(ctx) })
	}
	return nil
}

// loadAll fills one cluster after the other. Each comes to rest before the next begins.
func (r *sizeRun) loadAll(ctx context.Context, load func(*sizeCluster) error) error {
	runs, failures := r.alternate(ctx, 1, func(c *sizeCluster) (values, error) {
		var used cost
		err := c.watchDisk(func() error {
			return r.profiled(ctx, c, "load", func() (err error) {
				used, err = c.meter(func() error { return load(c) })
				return err
			})
		})
		if err != nil {
			return nil, err
		}

		c.awaitFold(ctx)
		c.awaitIdle(ctx, r.rest)
		written := values{{"written on a host, MiB", used.dirtied / 3 / mebibyte}}
		memory := withParts("memory at its end, MiB", used.memory, 1.0/mebibyte)
		return slices.Concat(used.perCall(1), written, memory, used.failedRequests()), nil
	})
	if err := r.report.add(r.state, "load", runs); err != nil {
		return err
	}

	for i, failure := range failures {
		if failure != nil {
			return r.lose(r.clusters[i], "load", failure)
		}
	}
	return nil
}

func (r *sizeRun) takeFootprint(ctx context.Context, when string) error {
	if err := r.ours().checkPlannedDisk(); err != nil {
		r.fail(r.ours(), when, err)
	}
	return r.inTurns(ctx, when, 1, (*sizeCluster).footprint)
}

// A rangeRequest reads from a dataset of so many keys, and checks the count in the response.
type rangeRequest func(ctx context.Context, c etcdSizeClient, keys int) error

func countKeys(ctx context.Context, c etcdSizeClient, keys int) error {
	response, err := c.read(ctx, largePrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err == nil && response.Count != int64(keys) {
		return fmt.Errorf("%w: the count is %d, and there are %d keys", errWrongData, response.Count, keys)
	}
	return err
}

// readFirstPage gives its range a new end, so that no gateway has the count of exactly this range.
func readFirstPage(ctx context.Context, c etcdSizeClient, keys int) error {
	end := clientv3.WithRange(fmt.Sprint(largePrefix, "z", rand.Int()))
	response, err := c.read(ctx, largePrefix, end, clientv3.WithLimit(listPage))
	if err == nil && (response.Count != int64(keys) || len(response.Kvs) != listPage) {
		return fmt.Errorf("%w: the page has %d keys and counts %d of %d", errWrongData, len(response.Kvs), response.Count, keys)
	}
	return err
}

// firstTime measures a request at an endpoint that has not yet read a range.
func firstTime(endpoint int, request rangeRequest) func(*sizeRun, context.Context, string) error {
	return func(r *sizeRun, ctx context.Context, task string) error {
		return r.inTurns(ctx, task, 1, func(c *sizeCluster) (values, error) {
			one, err := c.dialEtcd(c.endpoints[endpoint])
			if err != nil {
				return nil, err
			}
			defer one.close()

			// The get opens the connection.
			if err := c.retry(ctx, func(ctx context.Context) error { return one.get(ctx, "warm") }); err != nil {
				return nil, err
			}
			return r.timeRead(ctx, c, 1, func() error { return request(ctx, one, r.data.keys) })
		})
	}
}

// laterTimes measures a request once at each endpoint, after every endpoint has served it.
func laterTimes(request rangeRequest) func(*sizeRun, context.Context, string) error {
	return func(r *sizeRun, ctx context.Context, task string) error {
		read := func(c *sizeCluster) error { return request(ctx, c.client.(etcdSizeClient), r.data.keys) }

		prepared := map[*sizeCluster]bool{}
		err := r.inTurns(ctx, task, r.pairs, func(c *sizeCluster) (values, error) {
			// No other request is in progress, so the client sends these to all endpoints in turn.
			if !prepared[c] {
				prepared[c] = true
				if err := forEach(len(c.endpoints), 1, func(int) error { return read(c) }); err != nil {
					return nil, err
				}
			}
			return r.timeRead(ctx, c, len(c.endpoints), func() error { return read(c) })
		})
		if err != nil {
			return err
		}
		return r.profileRead(ctx, task, read)
	}
}

// listKeys asks for all keys in one response, unless there are millions of small keys.
func (r *sizeRun) listKeys(ctx context.Context, task string) error {
	page := 0
	if r.data.small {
		page = r.data.page()
	}
	return r.timeList(ctx, task, r.pairs, func(c *sizeCluster) error { return c.listAll(ctx, page, true, nil) })
}

func (r *sizeRun) listObjects(ctx context.Context, task string) error {
	return r.timeList(ctx, task, r.longPairs, func(c *sizeCluster) error { return c.listAll(ctx, r.data.page(), false, nil) })
}

func (r *sizeRun) timeList(ctx context.Context, task string, pairs int, list func(*sizeCluster) error) error {
	err := r.inTurns(ctx, task, pairs, func(c *sizeCluster) (values, error) {
		return r.timeRead(ctx, c, 1, func() error { return list(c) })
	})
	if err != nil {
		return err
	}
	return r.profileRead(ctx, task, list)
}

// timeRead repeats a read beside updates, which have begun two seconds earlier.
func (r *sizeRun) timeRead(ctx context.Context, c *sizeCluster, calls int, read func() error) (values, error) {
	var used cost
	latencies, err := c.besideUpdates(ctx, func() (err error) {
		if err := env.Real().Sleep(ctx, min(r.duration, 2*time.Second)); err != nil {
			return err
		}
		used, err = c.meter(func() error { return forEach(calls, 1, func(int) error { return read() }) })
		return err
	})
	if err != nil {
		return nil, err
	}

	p99 := values{{"p99 of the updates beside it, ms", inMillis(measure.Percentile(latencies, 99))}}
	return slices.Concat(used.perCall(calls), p99, used.failedRequests()), nil
}

// profileRead repeats a read for the length of a profile, if -profiles asks for one.
func (r *sizeRun) profileRead(ctx context.Context, task string, read func(*sizeCluster) error) error {
	if r.profiles == "" {
		return nil
	}

	c := r.ours()
	_, err := c.besideUpdates(ctx, func() error {
		return r.profiled(ctx, c, task, func() error {
			_, err := measure.Load{Workers: 1, Duration: r.duration}.Run(func(int, time.Time) error { return read(c) })
			return err
		})
	})
	return err
}

// manyCallers measures the rate of a request. Each run directly follows a warm-up.
func manyCallers(request func(*sizeCluster, context.Context) error) func(*sizeRun, context.Context, string) error {
	return func(r *sizeRun, ctx context.Context, task string) error {
		err := r.inTurns(ctx, task, r.pairs, func(c *sizeCluster) (result values, _ error) {
			defer c.awaitFold(ctx)

			send := func() error { return request(c, ctx) }
			if _, err := c.timeCallers(min(r.duration, time.Second), send); err != nil {
				return nil, err
			}
			err := c.watchDisk(func() (err error) {
				result, err = c.timeCallers(r.duration, send)
				return err
			})
			return result, err
		})
		if err != nil || r.profiles == "" {
			return err
		}

		c := r.ours()
		return r.profiled(ctx, c, task, func() error {
			_, err := c.timeCallers(r.duration, func() error { return request(c, ctx) })
			return err
		})
	}
}

func (c *sizeCluster) timeCallers(d time.Duration, request func() error) (values, error) {
	var latencies timings
	used, err := c.meter(func() error {
		_, err := measure.Load{Workers: sizeCallers, Duration: d}.Run(func(_ int, due time.Time) error {
			defer latencies.addSince(due)
			return request()
		})
		return err
	})
	if err != nil {
		return nil, err
	}

	calls := float64(len(latencies.all))
	if calls == 0 {
		return nil, fmt.Errorf("no request was sent within %v", d)
	}
	return slices.Concat(
		values{{"a second", calls / used.seconds}},
		withParts("CPU µs", used.cpu, 1e6/calls),
		values{{"p99, ms", inMillis(measure.Percentile(latencies.all, 99))}},
		used.failedRequests(),
	), nil
}

// restart kills all servers, and measures the time from their start until a write succeeds.
func (c *sizeCluster) restart(ctx context.Context) (values, error) {
	begin, err := c.supervisor.crashAll()
	if err != nil {
		return nil, err
	}
	if err := c.awaitWrite(ctx, c.endpoints...); err != nil {
		return nil, err
	}

	seconds := time.Since(begin).Seconds()
	return values{{"seconds", seconds}}, c.connect(ctx)
}
