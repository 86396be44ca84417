package watch

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

const (
	// maxLocks limits the locks that wait. A store names the others again.
	maxLocks = 1024

	// resolvers limits both the regions, and the transactions in each, that are resolved at once.
	resolvers = 8

	// resolvePause separates two attempts, because the lock of a live transaction is named repeatedly.
	resolvePause = 200 * time.Millisecond
)

func (l *loop) noteLocks(locks []*feedpb.Lock) {
	for _, lock := range locks {
		same := func(other *feedpb.Lock) bool { return bytes.Equal(other.Key, lock.Key) && other.Start == lock.Start }
		if len(l.locks) < maxLocks && !slices.ContainsFunc(l.locks, same) {
			l.locks = append(l.locks, lock)
		}
	}
}

// startResolving starts the task that resolves the noted locks. A failure only delays the marks: the
// store names the lock again, and at the latest garbage collection ends it.
func (l *loop) startResolving(ctx context.Context) {
	if l.resolving || len(l.locks) == 0 {
		return
	}
	locks := l.locks
	l.locks, l.resolving = nil, true
	l.Env.Go(func() {
		err := forAll(&l.Config, locks, func(lock *feedpb.Lock) error { return l.resolve(ctx, lock) })
		if l.Env.Sleep(ctx, resolvePause) != nil {
			return
		}
		l.mailbox.post(func() error {
			if err != nil && !l.warned {
				l.Logger.Warn("watch waits for a lock that it cannot resolve", "err", err)
			}
			l.resolving, l.warned = false, err != nil
			return nil
		})
	})
}

// resolve ends a lock unless its transaction is alive. A client that has died has often left many
// locks, and a store names only the oldest. So the other watched keys of the region follow.
func (c *Config) resolve(ctx context.Context, lock *feedpb.Lock) error {
	ended, err := c.resolveRange(ctx, lock.Key, base.NextKey(lock.Key), lock.Start)
	if !ended {
		return err
	}
	r, err := c.Regions.Locate(ctx, c.Keys.Bound(lock.Key))
	if err != nil {
		return err
	}
	now, err := c.Cluster.Now(ctx)
	if err != nil {
		return err
	}
	start, _ := c.Keys.OfBound(r.Meta.StartKey)
	if bytes.Compare(start, c.Start) < 0 {
		start = c.Start
	}
	end, _ := c.endIn(r, c.End)
	_, err = c.resolveRange(ctx, start, end, now)
	return err
}

// resolveRange reports whether it has ended any lock.
func (c *Config) resolveRange(ctx context.Context, start, end []byte, upTo uint64) (_ bool, failure error) {
	var ended atomic.Bool
	for more := true; more; more = len(start) > 0 && changes.Before(start, end) {
		page, next, err := c.Cluster.Locks(ctx, start, end, upTo)
		if err != nil {
			return ended.Load(), err
		}
		page = slices.DeleteFunc(page, wire.IsPessimistic) // they hold no mark back
		err = forAll(c, wire.ByTransaction(page), func(held []*kvrpcpb.LockInfo) error {
			alive, err := c.Cluster.Resolve(ctx, held)
			if !alive && err == nil {
				ended.Store(true)
			}
			return err
		})
		start, failure = next, cmp.Or(failure, err)
	}
	return ended.Load(), failure
}

// forAll calls f concurrently for all items, also after an error, and returns the first error.
func forAll[T any](c *Config, items []T, f func(T) error) error {
	group, errs := tasks.NewGroup(c.Env, resolvers), make([]error, len(items))
	for i, item := range items {
		group.Start(func() error {
			errs[i] = f(item)
			return nil
		})
	}
	_ = group.Wait() // errs has the errors
	return cmp.Or(errs...)
}
