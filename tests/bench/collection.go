package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// The garbage of one run: so many old versions of so many keys.
const (
	firstGarbage = 3_000_000
	garbageKeys  = 100_000
	oldVersions  = 1_000_000

	gcLifeTime = time.Second
)

// whileCollecting runs inserts at half of their full rate. It compares a run that lasts as
// long as the collection of oldVersions with an equally long one without a collection.
func (s *txnSides) whileCollecting(ctx context.Context) (r row, err error) {
	t, l := s.one, s.plan.load("insert", 256)
	if err := t.overwrite(ctx, l.valueSize, 1); err != nil {
		return r, err
	}
	full, err := l.measure(ctx, t)
	if err != nil {
		return r, err
	}
	l.rate = full.Rate / 2
	r = row{InFlight: l.inFlight, Against: "no collection", Connections: 1}
	for range s.plan.pairs {
		if err := t.overwrite(ctx, l.valueSize, oldVersions/garbageKeys); err != nil {
			return r, err
		}
		with, took, err := t.measureCollection(ctx, l)
		if err != nil {
			return r, err
		}
		l.duration = took
		without, err := l.measure(ctx, t)
		if err != nil {
			return r, err
		}
		r.Ours, r.Theirs = append(r.Ours, with), append(r.Theirs, without)
	}
	return r, nil
}

// overwrite gives each key of the garbage more versions.
func (t transactions) overwrite(ctx context.Context, valueSize, versions int) error {
	pairs, w := make([]client.Pair, 500), newWorker(0)
	for done := 0; done < versions*garbageKeys; done += len(pairs) {
		for i := range pairs {
			k := firstGarbage + (done+i)%garbageKeys
			pairs[i] = client.Pair{Key: key(k), Value: value(valueSize, k, 0, w.rand)}
		}
		if err := t.commit(ctx, 0, pairs); err != nil {
			return err
		}
	}
	return nil
}

// measureCollection starts a collection, and runs the load until it has ended.
func (t transactions) measureCollection(ctx context.Context, l load) (r result, took time.Duration, err error) {
	l.duration, l.until = 10*time.Minute, new(atomic.Bool)
	ctx, cancel := context.WithTimeout(ctx, l.duration)
	defer cancel()
	read, readErr := t.cluster.Metric(ctx, readRows)
	deleted, err := t.cluster.Metric(ctx, deletedRows)
	if err = errors.Join(readErr, err); err != nil {
		return r, 0, err
	}
	time.Sleep(gcLifeTime) // until the last versions are old
	if _, _, err := admin.NewClient("http://"+t.cluster.Scheduler.Status, http.DefaultClient.Do).RunGC(ctx); err != nil {
		return r, 0, err
	}
	if err := t.await(ctx, readRows, read+1); err != nil {
		return r, 0, err
	}
	begin, ended := time.Now(), make(chan error, 1)
	go func() {
		err := t.await(ctx, deletedRows, deleted+oldVersions)
		took = time.Since(begin)
		l.until.Store(true)
		ended <- err
	}()
	if r, err = l.measure(ctx, t); err != nil {
		cancel()
	}
	err = errors.Join(err, <-ended)
	return r, took, err
}

const (
	readRows    = "flotilla_gc_read_rows_total"
	deletedRows = "flotilla_gc_deleted_rows_total"
)

// await waits until the stores' counters have reached a sum.
func (t transactions) await(ctx context.Context, counter string, sum float64) error {
	for {
		now, err := t.cluster.Metric(ctx, counter)
		if err != nil {
			return fmt.Errorf("wait for the collection: %w", err)
		}
		if now >= sum {
			return nil
		}
		time.Sleep(time.Second)
	}
}
