package client

import (
	"context"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/internal/base"
)

// maxHolderChecks leaves most background tasks to the waiters' rollbacks, without which they could
// leave locks of their own.
const maxHolderChecks = 16

// holderChecks has the keys for which resolveHolder is running.
type holderChecks struct {
	mu   sync.Mutex
	keys []string
}

func (h *holderChecks) begin(key string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	if len(h.keys) == maxHolderChecks || slices.Contains(h.keys, key) {
		return false
	}
	h.keys = append(h.keys, key)
	return true
}

func (h *holderChecks) end(key string) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.keys = slices.DeleteFunc(h.keys, func(other string) bool { return other == key })
}

// resolveLater resolves the expired lock of a key in the background, for a waiter whose context has
// ended. If that fails or the client is too busy, the next such waiter tries again.
//
// A waiter learns of the holder only when the store ends its wait. If all callers give up sooner,
// nobody else would remove the lock of a dead client.
func (c *Client) resolveLater(ctx context.Context, key string, waiter uint64) {
	if !c.holders.begin(key) {
		return
	}
	c.followUps.Run(ctx, func(ctx context.Context) {
		defer c.holders.end(key)
		_ = c.resolveHolder(ctx, []byte(key), waiter) // nobody waits for the result
	})
}

func (c *Client) resolveHolder(ctx context.Context, key []byte, waiter uint64) error {
	now, err := c.timestamp(ctx)
	if err != nil {
		return err
	}

	locks, _, err := c.pageOfLocks(ctx, key, base.NextKey(key), Timestamp(now))
	if err != nil || len(locks) == 0 || locks[0].LockVersion == waiter || !expired(locks[0], now) {
		return err
	}
	_, err = c.resolveLocks(ctx, locks)
	return err
}
