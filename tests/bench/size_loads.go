package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
)

const (
	loadBatch   = 100 // keys of a transaction
	loadCallers = 4

	backgroundRate    = 100 // updates a second
	backgroundCallers = 32
)

// fill writes numbered pairs through the first endpoint, and tells written the revision of each.
func (c *sizeCluster) fill(
	ctx context.Context, keys int, pair func(i int) client.Pair, written func(i int, revision int64),
) error {
	first, err := c.dial(ctx, c.endpoints[:min(1, len(c.endpoints))]...)
	if err != nil {
		return err
	}
	defer first.close()

	return forEach((keys+loadBatch-1)/loadBatch, loadCallers, func(batch int) error {
		from := batch * loadBatch
		var pairs []client.Pair
		for i := from; i < min(keys, from+loadBatch); i++ {
			pairs = append(pairs, pair(i))
		}

		return c.retry(ctx, func(ctx context.Context) error {
			revision, err := first.putAll(ctx, pairs)
			if err != nil {
				return err
			}
			for i := range pairs {
				written(from+i, revision)
			}
			return nil
		})
	})
}

// load writes every key of a dataset once.
func (c *sizeCluster) load(ctx context.Context, d dataset) error {
	c.contents = newContents(d)
	versions := c.contents.versions

	pair := func(i int) client.Pair {
		versions[i].stamp = time.Now().UnixNano()
		return client.Pair{Key: []byte(d.key(i)), Value: d.value(i, versions[i].stamp)}
	}
	return c.fill(ctx, d.keys, pair, func(i int, revision int64) { versions[i].revision = revision })
}

func (c *sizeCluster) getRandom(ctx context.Context) error {
	key := c.contents.key(rand.N(c.contents.keys))
	return c.retry(ctx, func(ctx context.Context) error { return c.client.get(ctx, key) })
}

func (c *sizeCluster) updateRandom(ctx context.Context) error {
	i, v := c.contents.takeRandom()
	defer v.busy.Store(false)

	stamp := time.Now().UnixNano()
	next := client.Pair{Key: []byte(c.contents.key(i)), Value: c.contents.value(i, stamp)}
	var revision int64
	err := c.retry(ctx, func(ctx context.Context) (err error) {
		revision, err = c.client.update(ctx, next, v)
		return err
	})
	if err != nil {
		v.stamp = unknownStamp
		return err
	}

	v.stamp, v.revision = stamp, revision
	c.contents.written.Add(int64(len(next.Key) + len(next.Value)))
	return nil
}

// besideUpdates runs some work beside updates at a fixed rate, and returns their latencies. Those
// count from the time at which an update was due.
func (c *sizeCluster) besideUpdates(ctx context.Context, work func() error) ([]time.Duration, error) {
	errStopped := errors.New("the work has ended")
	done := make(chan struct{})
	var latencies timings
	var failed error

	var updating sync.WaitGroup
	updating.Go(func() {
		pace := &measure.Pace{Begin: time.Now(), End: time.Now().Add(24 * time.Hour), Rate: backgroundRate}
		failed = measure.Each(make([]struct{}, backgroundCallers), func(struct{}) error {
			err := pace.Repeat(func(due time.Time) error {
				select {
				case <-done:
					return errStopped
				default:
					defer latencies.addSince(due)
					return c.updateRandom(ctx)
				}
			})
			if errors.Is(err, errStopped) {
				return nil
			}
			return err
		})
	})

	err := work()
	close(done)
	updating.Wait()

	if failed == nil && len(latencies.all) == 0 {
		failed = errors.New("none was sent")
	}
	if failed != nil {
		err = errors.Join(err, fmt.Errorf("the updates beside the task: %w", failed))
	}
	return latencies.all, err
}

// listAll lists the dataset, and checks the number of its keys. visit may be nil.
func (c *sizeCluster) listAll(ctx context.Context, page int, keysOnly bool, visit func(i int, key, value []byte) error) error {
	found := 0
	err := c.client.list(ctx, page, keysOnly, func(key, value []byte) error {
		found++
		if visit == nil {
			return nil
		}
		return visit(found-1, key, value)
	})
	if err == nil && found != c.contents.keys {
		return fmt.Errorf("%w: a list has %d keys of %d", errWrongData, found, c.contents.keys)
	}
	return err
}

// checkAll compares every key and value with its last acknowledged write.
func (c *sizeCluster) checkAll(ctx context.Context) error {
	if err := c.listAll(ctx, c.contents.page(), false, c.contents.verify); err != nil {
		return fmt.Errorf("the check of all keys: %w", err)
	}
	return nil
}
