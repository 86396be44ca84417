package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/tests/measure"
)

// openWatches lets one client of each endpoint open watches of different keys, one after the other.
func openWatches(ctx context.Context, t target) (r result, err error) {
	clients, err := t.api.dialEach(ctx, len(t.api.endpoints))
	if err != nil {
		return r, err
	}
	defer clients.close()

	return t.measure(ctx, func() (int64, error) {
		return int64(len(clients) * t.watches), measure.Each(clients, func(c *clientv3.Client) (err error) {
			for i := 0; i < t.watches && err == nil; i++ {
				_, err = openWatch(ctx, c, string(key(i)))
			}
			return err
		})
	})
}

// resumeWatches opens watches from a past revision, as a client does after it has lost its endpoint.
// Each has missed one event. The run ends when all of these have arrived.
func resumeWatches(ctx context.Context, t target) (r result, err error) {
	c, err := t.api.dial(t.api.endpoints...)
	if err != nil {
		return r, err
	}
	defer etcdClients{c}.close()

	last, err := c.Get(ctx, string(key(0)))
	if err != nil {
		return r, err
	}
	missed := load{first: t.keys, keys: t.watches, valueSize: t.valueSize}
	if err := missed.fillInBulk(ctx, t.api); err != nil {
		return r, err
	}

	stop := putBeside(ctx, t.client(), 200)
	r, err = t.measure(ctx, func() (int64, error) {
		watches := make([]clientv3.WatchChan, missed.keys)
		for i := range watches {
			watches[i] = c.Watch(ctx, string(key(missed.first+i)), clientv3.WithRev(last.Header.Revision+1))
		}

		for _, w := range watches {
			if response := <-w; len(response.Events) != 1 {
				return 0, errors.Join(fmt.Errorf("a watch got %d events, want 1", len(response.Events)), response.Err())
			}
		}
		return int64(len(watches)), nil
	})
	return r, errors.Join(err, stop())
}

// putBeside begins some puts each second, until stop is called.
func putBeside(ctx context.Context, c *clientv3.Client, rate int) (stop func() error) {
	var stopped atomic.Bool
	var puts errgroup.Group
	puts.SetLimit(rate)
	puts.Go(func() error {
		tick := time.Tick(time.Second / time.Duration(rate))
		for i := 0; !stopped.Load(); i++ {
			puts.Go(func() error {
				_, err := c.Put(ctx, fmt.Sprint("aside/", i%rate), "value")
				return err
			})
			<-tick
		}
		return nil
	})

	return func() error {
		stopped.Store(true)
		return puts.Wait()
	}
}

// putsUntilEvents times puts until their events. Elsewhere is another gateway, or a follower of etcd.
func putsUntilEvents(elsewhere bool) oneRun {
	return func(ctx context.Context, t target) (r result, _ error) {
		at := slices.IndexFunc(t.api.endpoints, func(e string) bool { return (e != t.api.leader) == elsewhere })
		c, err := t.api.dial(t.api.endpoints[at])
		if err != nil {
			return r, err
		}
		defer etcdClients{c}.close()

		events, err := openWatch(ctx, c, "", clientv3.WithPrefix())
		if err != nil {
			return r, err
		}

		s, l := watched{t.side, events}, t.warmLoad("put", 1)
		if ours, ok := t.side.(ourSide); ok {
			return t.measureLoad(ctx, watchedAPI{s, ours}, l)
		}
		return t.measureLoad(ctx, s, l)
	}
}

// watchedAPI keeps the CPU of the roles apart.
type watchedAPI struct {
	watched
	ourSide
}

// watched is a side whose put returns when the event has arrived too. It takes one worker.
type watched struct {
	side
	events clientv3.WatchChan
}

func (w watched) put(ctx context.Context, worker int, key, value []byte) error {
	if err := w.side.put(ctx, worker, key, value); err != nil {
		return err
	}

	select {
	case r := <-w.events:
		if len(r.Events) != 1 || !bytes.Equal(r.Events[0].Kv.Value, value) {
			return errors.Join(fmt.Errorf("got %d events, want only that of %s", len(r.Events), key), r.Err())
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("no event for %s: %w", key, ctx.Err())
	}
}
