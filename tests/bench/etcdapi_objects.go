package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
)

const (
	diskBytes    = "bytes that the disk wrote, for each host"
	dirtiedBytes = "bytes of pages that the stores changed, for each host"
)

const (
	listedPrefix    = "/registry/listed/"
	updatedPrefix   = "/registry/updated/"
	versionedPrefix = "/registry/versioned/"

	listPage          = 500
	updaters          = 64
	objectsPerUpdater = 16
	updatedObjects    = updaters * objectsPerUpdater
)

func objectKey(prefix string, i int) string { return fmt.Sprintf("%sdefault/object-%07d", prefix, i) }

// objectValue returns a new version of an object of 2 to 8 KiB.
func objectValue(i int) string { return string(objectText(i, objectSize(i), time.Now().UnixNano())) }

func objectSize(i int) int { return 2<<10 + i*7919%(6<<10+1) }

// stampDigits is the length of the time at the start of an object.
const stampDigits = 19

// objectText resembles JSON, and compresses to about a third. The versions of an object differ only
// in the stamp at their start, which is a time in nanoseconds.
func objectText(i, size int, stamp int64) []byte {
	r := rand.New(rand.NewPCG(uint64(i), 1))
	text := fmt.Appendf(make([]byte, 0, size+64), "%0*d", stampDigits, stamp)
	for len(text) < size {
		text = fmt.Appendf(text, `"f:field%02d":{"uid":"%016x"},`, r.IntN(100), r.Uint64())
	}
	return text[:size]
}

// createObjects writes n objects, unless an earlier run has.
func (t target) createObjects(ctx context.Context, prefix string, n int) error {
	const batch = 100
	return t.fillOnce(ctx, t.side.name()+prefix, func() error {
		return forEach((n+batch-1)/batch, 4, func(b int) error {
			var puts []clientv3.Op
			for i := b * batch; i < min(n, (b+1)*batch); i++ {
				puts = append(puts, clientv3.OpPut(objectKey(prefix, i), objectValue(i)))
			}
			_, err := t.client().Txn(ctx).Then(puts...).Commit()
			return err
		})
	})
}

// A lister reads the listed objects up to an end, and returns how many it has found.
type lister func(ctx context.Context, c *clientv3.Client, end clientv3.OpOption) (int, error)

func listObjects(list lister) oneRun {
	return func(ctx context.Context, t target) (result, error) {
		if err := t.createObjects(ctx, listedPrefix, t.objects); err != nil {
			return result{}, err
		}

		return t.repeat(ctx, 2, func() error {
			// An idle gateway would remember the count of a range, which a busy one soon forgets.
			found, err := list(ctx, t.client(), clientv3.WithRange(fmt.Sprint(listedPrefix, "~", rand.Uint64())))
			if err == nil && found != t.objects {
				return fmt.Errorf("a list finds %d objects of %d", found, t.objects)
			}
			return err
		})
	}
}

func inPages(ctx context.Context, c *clientv3.Client, end clientv3.OpOption) (found int, _ error) {
	for from, revision := listedPrefix, int64(0); ; {
		page, err := c.Get(ctx, from, end, clientv3.WithLimit(listPage), clientv3.WithRev(revision))
		if err != nil {
			return 0, err
		}

		found += len(page.Kvs)
		if !page.More {
			return found, nil
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
}

func onlyKeys(ctx context.Context, c *clientv3.Client, end clientv3.OpOption) (int, error) {
	response, err := c.Get(ctx, listedPrefix, end, clientv3.WithKeysOnly())
	if err != nil {
		return 0, err
	}
	return len(response.Kvs), nil
}

func onlyCount(ctx context.Context, c *clientv3.Client, end clientv3.OpOption) (int, error) {
	response, err := c.Get(ctx, listedPrefix, end, clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return int(response.Count), nil
}

// prepareUpdates returns a function that updates the objects under a prefix as Kubernetes does.
func (t target) prepareUpdates(ctx context.Context, prefix string) (update func() error, _ error) {
	if err := t.createObjects(ctx, prefix, updatedObjects); err != nil {
		return nil, err
	}
	list, err := t.client().Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	if len(list.Kvs) != updatedObjects {
		return nil, fmt.Errorf("a list finds %d objects of %d", len(list.Kvs), updatedObjects)
	}

	// Each caller has its own objects, so the updates never conflict.
	return func() error {
		return forEach(updaters, updaters, func(caller int) (err error) {
			for n := caller; n < t.updates && err == nil; n += updaters {
				i := n % updatedObjects
				put := clientv3.OpPut(objectKey(prefix, i), objectValue(i))
				err = updateObject(ctx, t.client(), put, &list.Kvs[i].ModRevision)
			}
			return err
		})
	}, nil
}

// updatesOf5KiB lets each caller update its own objects in turn, as Kubernetes does.
func updatesOf5KiB(callers int) oneRun {
	return func(ctx context.Context, t target) (result, error) {
		update, err := t.prepareUniform(ctx, 5<<10, callers)
		if err != nil {
			return result{}, err
		}
		return t.repeatAfter(ctx, t.warmUp(), callers, update)
	}
}

// prepareUniform creates objects of one size, and returns a function that updates a caller's next one.
func (t target) prepareUniform(ctx context.Context, size, callers int) (update func(caller int) error, _ error) {
	const prefix, batch = "/registry/uniform/", 64

	// The texts are made in advance, because that takes about as much CPU as the client's request.
	texts, revisions := make([][]byte, updatedObjects), make([]int64, updatedObjects)
	put := func(i int) clientv3.Op {
		copy(texts[i], strconv.FormatInt(time.Now().UnixNano(), 10))
		return clientv3.OpPut(objectKey(prefix, i), string(texts[i]))
	}
	for first := 0; first < updatedObjects; first += batch {
		var puts []clientv3.Op
		for i := first; i < first+batch; i++ {
			texts[i] = objectText(i, size, 0)
			puts = append(puts, put(i))
		}
		created, err := t.client().Txn(ctx).Then(puts...).Commit()
		if err != nil {
			return nil, err
		}
		copy(revisions[first:], slices.Repeat([]int64{created.Header.Revision}, batch))
	}

	sent := make([]int, callers)
	return func(caller int) error {
		i := (sent[caller]*callers + caller) % updatedObjects
		sent[caller]++
		return updateObject(ctx, t.api.at(caller), put(i), &revisions[i])
	}, nil
}

// largeUpdates also counts the bytes of a rest after the run, in which folds and compactions end.
func largeUpdates(ctx context.Context, t target) (r result, _ error) {
	update, err := t.prepareUpdates(ctx, updatedPrefix)
	if err != nil {
		return r, err
	}
	before, err := t.bytesWritten()
	if err != nil {
		return r, err
	}

	if r, err = t.measure(ctx, func() (int64, error) { return int64(t.updates), update() }); err != nil {
		return r, err
	}
	if err := env.Real().Sleep(ctx, t.rest/2); err != nil {
		return r, err
	}

	r.special, err = t.bytesWritten()
	for name, after := range r.special {
		r.special[name] = (after - before[name]) / float64(t.updates*len(t.side.stores()))
	}
	return r, err
}

// bytesWritten returns two counters. [diskWritten] explains how they differ.
func (t target) bytesWritten() (map[string]float64, error) {
	var dirtied int64
	for _, store := range t.side.stores() {
		n, err := store.DirtiedBytes()
		if err != nil {
			return nil, err
		}
		dirtied += n
	}

	disk, err := diskWritten(t.dir)
	return map[string]float64{diskBytes: float64(disk), dirtiedBytes: float64(dirtied)}, err
}

// oldGets reads keys at random revisions among those of many updates.
func oldGets(someKey func() string) oneRun {
	return func(ctx context.Context, t target) (r result, _ error) {
		update, err := t.prepareUpdates(ctx, versionedPrefix)
		if err != nil {
			return r, err
		}
		if err := t.fillOnce(ctx, t.side.name()+" versions", update); err != nil {
			return r, err
		}
		newest, err := t.client().Get(ctx, versionedPrefix, clientv3.WithLastRev()...)
		if err != nil {
			return r, err
		}

		return t.repeat(ctx, 4, func() error {
			revision := newest.Kvs[0].ModRevision - rand.Int64N(int64(t.updates))
			response, err := t.client().Get(ctx, someKey(), clientv3.WithRev(revision))
			if err == nil && (len(response.Kvs) != 1 || response.Kvs[0].ModRevision > revision) {
				return errors.New("a get at an old revision finds no version of that time")
			}
			return err
		})
	}
}

func unchangedKey() string { return string(key(0)) }

func changedKey() string { return objectKey(versionedPrefix, rand.N(updatedObjects)) }

// updateObject carries out a put whose key must have a revision, and then sets the new revision.
func updateObject(ctx context.Context, c *clientv3.Client, put clientv3.Op, revision *int64) error {
	name := string(put.KeyBytes())
	unchanged := clientv3.Compare(clientv3.ModRevision(name), "=", *revision)
	response, err := c.Txn(ctx).If(unchanged).Then(put).Else(clientv3.OpGet(name)).Commit()
	if err != nil {
		return err
	}
	if !response.Succeeded {
		return fmt.Errorf("%s does not have the revision of its last update", name)
	}

	*revision = response.Header.Revision
	return nil
}
