package client

import (
	"context"
	"time"
)

// Other clients may roll a transaction back when its locks have outlived their time to live:
// lockTTL, plus lockTTL for each MiB that the transaction writes, up to maxLockTTL. That is less
// than the default budget, so a writer outlasts the locks of a dead client.
const (
	lockTTL    = 3 * time.Second
	maxLockTTL = 10 * time.Second
)

func timeToLive(b *batch) time.Duration {
	size := 0
	for _, it := range b.items {
		size += len(it.key) + len(it.value)
	}
	return min(lockTTL+lockTTL*time.Duration(size>>10)>>10, maxLockTTL)
}

// keepAlive renews the primary lock until ctx is done. Other clients judge
// all locks of a transaction by that one.
func (tx *Tx) keepAlive(ctx context.Context, primary []byte, ttl time.Duration) {
	c := tx.client
	c.options.Env.Go(func() {
		for c.options.Env.Sleep(ctx, lockTTL/3) == nil {
			// The scheduler's clock decides when a lock expires, and it may have jumped.
			now, err := c.timestamp(ctx)
			if err != nil {
				continue
			}
			age := physical(now) - physical(tx.start)
			// The lock may not be written yet, or be gone. The commit finds out, so no answer matters here.
			_, _, _ = c.do(ctx, c.atKey(primary, &heartbeatCommand{primary: primary, start: tx.start, ttl: age + uint64(ttl.Milliseconds())}))
		}
	})
}
