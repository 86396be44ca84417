package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	steadyLeases = 100
	steadyTTL    = 600 // seconds; they outlast the stalls of a busy machine

	// The watch comes and goes, because the gateway's polling for it costs as much CPU as the load.
	watchFor   = 3 * time.Second
	watchPause = 12 * time.Second

	// levelGrowth is how far the peak of a run's last third may exceed that of its second third.
	// Growth in proportion to the time gives 1.5.
	levelGrowth = 1.2
)

// steadyGauges names the sizes that must level off. Those of stores are the first store's.
var steadyGauges = [...]string{"disk", "keyspace", "gateway memory", "store memory", "scheduler memory"}

// steadySample is the state at the end of an interval.
type steadySample struct {
	bytes   [len(steadyGauges)]int64
	updates int64 // since the start
}

// steadiness is a run of steady updates, in which no client compacts.
type steadiness struct {
	etcdPlan
	stores         int
	rate, renewals float64
	life, interval time.Duration

	api               *etcdAPI
	updates, failures atomic.Int64
	watched           atomic.Int64 // the revision of the last event
}

// etcdSteady is the subcommand etcd-steady. It fails unless disk and memory level off.
func etcdSteady(ctx context.Context, args []string) error {
	s := &steadiness{}
	flags := s.flags("etcd-steady", 8<<10)
	flags.IntVar(&s.stores, "stores", 1, "each with a replica of every region")
	flags.IntVar(&s.keys, "keys", 2000, "distinct keys")
	flags.Float64Var(&s.rate, "rate", 6, "transactions a second, each of which updates three keys")
	flags.Float64Var(&s.renewals, "renewals", 2, "renewals of leases a second")
	flags.DurationVar(&s.duration, "duration", time.Hour, "of the run; it should be at least ten times -life")
	flags.DurationVar(&s.life, "life", 3*time.Minute, "the cluster's gc.life-time")
	flags.DurationVar(&s.interval, "interval", time.Minute, "between two samples")

	return s.execute(flags, args, func() (err error) {
		if s.stores < 1 || s.keys < txnKeys || min(s.rate, s.renewals) < 1 {
			return fmt.Errorf("want a store, %d keys, and rates from 1", txnKeys)
		}
		if s.interval <= 0 || s.duration < 3*s.interval {
			return errors.New("want a -duration of at least three times -interval")
		}

		s.env = []string{
			fmt.Sprint("FLOTILLA_GC_LIFE_TIME=", s.life), fmt.Sprint("FLOTILLA_GC_RUN_INTERVAL=", s.life/3),
			"FLOTILLA_RAFT_ENGINE_TARGET_FILE_SIZE=8MiB", // steps of 64 MiB would look like growth
		}
		if s.api, err = s.start(ctx, "steady", s.stores); err != nil {
			return err
		}
		return errors.Join(s.run(ctx), s.api.close())
	})
}

func (s *steadiness) run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	c, l := s.api.at(0), s.load("txn", 1)
	if err := insist(ctx, func(ctx context.Context) error { return l.fill(ctx, s.api) }); err != nil {
		return err
	}
	var leases [steadyLeases]clientv3.LeaseID
	for i := range leases {
		err := insist(ctx, func(ctx context.Context) (err error) {
			leases[i], err = putLeased(ctx, c, steadyTTL)
			return err
		})
		if err != nil {
			return err
		}
	}

	var renewed atomic.Int64
	renew := func(ctx context.Context, _ *worker) error {
		_, err := c.KeepAliveOnce(ctx, leases[renewed.Add(1)%steadyLeases])
		return err
	}
	abandon := func(ctx context.Context, _ *worker) error {
		_, err := putLeased(ctx, c, 5)
		return err
	}
	update := func(ctx context.Context, w *worker) error {
		_, err := w.once(ctx, l, s.api, nil, 0)
		clear(w.written)
		if err == nil {
			s.updates.Add(txnKeys)
		}
		return err
	}
	running.Go(func() { s.offer(ctx, s.rate, update) })
	running.Go(func() { s.offer(ctx, s.renewals, renew) })
	running.Go(func() { s.offer(ctx, 1, abandon) })
	running.Go(func() {
		for ctx.Err() == nil {
			if err := s.watch(ctx); err != nil {
				stop(err)
			}
			select {
			case <-time.After(watchPause):
			case <-ctx.Done():
			}
		}
	})

	samples, err := s.observe(ctx)
	if err != nil {
		return err
	}
	return errors.Join(s.judge(samples), insist(ctx, s.checkEnd))
}

// insist repeats an attempt that a busy machine may let fail.
func insist(ctx context.Context, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	return process.Poll(ctx, time.Second, func() error { return attempt(ctx) })
}

func leasedPrefix(ttl int64) string { return fmt.Sprintf("leased/%d/", ttl) }

// putLeased grants a lease, and gives it one key.
func putLeased(ctx context.Context, c *clientv3.Client, ttl int64) (clientv3.LeaseID, error) {
	lease, err := c.Grant(ctx, ttl)
	if err != nil {
		return 0, err
	}
	_, err = c.Put(ctx, fmt.Sprint(leasedPrefix(ttl), lease.ID), "", clientv3.WithLease(lease.ID))
	return lease.ID, err
}

// offer sends requests at a fixed rate, and catches up after a stall. It only counts failures.
func (s *steadiness) offer(ctx context.Context, rate float64, request func(context.Context, *worker) error) {
	workers := make([]*worker, min(16, int(rate)))
	for i := range workers {
		workers[i] = newWorker(i)
	}

	l := measure.Load{Workers: len(workers), Duration: s.duration, Rate: rate}
	_, _ = l.Run(func(i int, _ time.Time) error { // its only error is that of ctx
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if err := request(limited, workers[i]); err != nil && ctx.Err() == nil && s.failures.Add(1)%100 == 1 {
			fmt.Fprintln(os.Stderr, "a request has failed:", err)
		}
		return ctx.Err()
	})
}

// watch follows all keys for a while, from the last event, and fails if it misses a revision.
func (s *steadiness) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, watchFor)
	defer cancel()

	for r := range s.api.at(0).Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(s.watched.Load())) {
		if err := r.Err(); err != nil && ctx.Err() == nil {
			return fmt.Errorf("watch: %w", err)
		}
		for _, e := range r.Events {
			revision := e.Kv.ModRevision
			if last := s.watched.Swap(revision); last != 0 && revision != last && revision != last+1 {
				return fmt.Errorf("the watch got revision %d after %d", revision, last)
			}
		}
	}
	return nil
}

// checkEnd checks that the renewed leases have kept their keys, and that the watch has kept up.
func (s *steadiness) checkEnd(ctx context.Context) error {
	kept, err := s.api.at(0).Get(ctx, leasedPrefix(steadyTTL), clientv3.WithPrefix(), clientv3.WithCountOnly())
	switch {
	case err != nil:
		return err
	case kept.Count < steadyLeases:
		return fmt.Errorf("only %d of %d renewed leases have their key", kept.Count, steadyLeases)
	case s.watched.Load() < kept.Header.Revision:
		return fmt.Errorf("the watch is at revision %d of %d", s.watched.Load(), kept.Header.Revision)
	}
	return nil
}

// observe takes and prints a sample after each interval.
func (s *steadiness) observe(ctx context.Context) (samples []steadySample, _ error) {
	begin := time.Now()
	before, err := allCPU(s.api)
	if err != nil {
		return nil, err
	}

	for at := s.interval; at <= s.duration; at += s.interval {
		select {
		case <-time.After(time.Until(begin.Add(at))):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}

		used, err := allCPU(s.api)
		if err != nil {
			return nil, err
		}
		sample, err := s.sample(ctx)
		if err != nil {
			return nil, err
		}

		fmt.Printf("%7v:", at)
		for i, name := range steadyGauges {
			fmt.Printf(" %s %d MiB,", name, sample.bytes[i]>>20)
		}
		cores := (used - before).Seconds() / s.interval.Seconds()
		fmt.Printf(" %d updates, %d failed requests, %.2f cores\n", sample.updates, s.failures.Load(), cores)
		samples, before = append(samples, sample), used
	}
	return samples, nil
}

func (s *steadiness) sample(ctx context.Context) (sample steadySample, err error) {
	cluster := s.api.cluster
	store := cluster.Stores[0]
	sample.updates = s.updates.Load()
	sample.bytes[0] = allocated(filepath.Join(store.Dir, store.Name))

	for i, role := range []*process.Role{s.api.gateway().Role, store, cluster.Scheduler} {
		if sample.bytes[2+i], err = role.AnonymousMemory(); err != nil {
			return sample, err
		}
	}

	err = insist(ctx, func(ctx context.Context) error {
		keyspace, _, err := keyspaceadmin.New(cluster.Admin()).Show(ctx, etcdKeyspace)
		if err == nil {
			sample.bytes[1] = int64(keyspace.Usage.Bytes)
		}
		return err
	})
	return sample, err
}

// allocated returns the disk space of a directory's files, which may be sparse.
func allocated(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // otherwise it was removed meanwhile
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}

// judge compares the last third of the samples with the third before it.
func (s *steadiness) judge(samples []steadySample) (err error) {
	third := len(samples) / 3
	middle, last := samples[len(samples)-2*third:][:third], samples[len(samples)-third:]

	for i, name := range steadyGauges {
		size := func(s steadySample) int64 { return s.bytes[i] }
		before, after := slices.Max(measure.Column(middle, size)), slices.Max(measure.Column(last, size))
		level := float64(after) <= levelGrowth*float64(before)
		fmt.Printf("%s: peaks of %d MiB in the second third and %d MiB in the last, at most x %g: %s\n",
			name, before>>20, after>>20, levelGrowth, verdict(level))
		if !level {
			err = errors.Join(err, fmt.Errorf("%s has not levelled off", name))
		}
	}

	// Without updates, everything would be level.
	done := last[third-1].updates - middle[third-1].updates
	offered := s.rate * txnKeys * s.interval.Seconds() * float64(third)
	if float64(done) < 0.75*offered {
		err = errors.Join(err, fmt.Errorf("only %d of %.0f updates succeeded in the last third", done, offered))
	}
	return err
}
