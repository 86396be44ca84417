//go:build linux

package clients

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
)

// holdLocks competes with the workloads for their lock until ctx ends, and counts its guarded writes.
func holdLocks(ctx context.Context, c *client.Client, writes *atomic.Int64) error {
	for ctx.Err() == nil {
		l, err := lock.Acquire(ctx, c, lockKey, lock.Options{TTL: 3 * time.Second})
		if err != nil {
			return err
		}

		err = l.Update(ctx, func(tx *client.Tx) error {
			return tx.Put([]byte(fenceKey), strconv.AppendUint(nil, l.Token(), 10))
		})
		if err == nil {
			writes.Add(1)
		}
		_ = l.Release() // a lock that is not released expires
		if err != nil && !errors.Is(err, lock.ErrLost) && !client.IsOutcomeUnknown(err) {
			return err
		}

		//sleep: without a gateway this holder is the fastest, and would leave no turn to the others
		time.Sleep(rand.N(400 * time.Millisecond))
	}
	return nil
}
