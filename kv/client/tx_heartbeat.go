package client

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// Other clients may roll a transaction back when its locks have outlived their time to live:
// lockTTL, plus lockTTL for each MiB that the transaction writes, up to maxLockTTL. That is less
// than the default budget, so a writer outlasts the locks of a dead client.
const (
	lockTTL    = 3 * time.Second
	maxLockTTL = 10 * time.Second
)

func timeToLive(items []item) time.Duration {
	size := 0
	for _, it := range items {
		size += len(it.key) + len(it.value)
	}
	return min(lockTTL+lockTTL*time.Duration(size>>10)>>10, maxLockTTL)
}

const heartbeatInterval = lockTTL / 3

// maxLockAge ends the heartbeats of a pessimistic transaction that its program has forgotten.
const maxLockAge = time.Hour

// heartbeats lists the transactions that hold locks. Most end within milliseconds, and cost neither a
// task nor a timer: one task of the client watches the list, and starts the heartbeats of the slow ones.
type heartbeats struct {
	mu       sync.Mutex
	newest   *renewal
	watching bool
}

// renewal is the entry in heartbeats of a commit, or of the locks of a pessimistic transaction.
type renewal struct {
	tx      *Tx
	primary []byte
	ttl     time.Duration
	limit   time.Duration // of the heartbeats; 0 means none

	older, newer *renewal
	seen         bool   // by the watching task
	stop         func() // nil until the heartbeats begin
}

func (h *heartbeats) add(k *renewal) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if k.older = h.newest; h.newest != nil {
		h.newest.newer = k
	}
	h.newest = k
	if c := k.tx.client; !h.watching {
		h.watching = true
		c.options.Env.Go(func() {
			for c.options.Env.Sleep(c.ctx, heartbeatInterval/2) == nil && h.startSlow() {
			}
		})
	}
}

func (h *heartbeats) remove(k *renewal) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if k.newer == nil && h.newest != k { // it has reached its limit
		return
	}
	if k.older != nil {
		k.older.newer = k.newer
	}
	if k.newer != nil {
		k.newer.older = k.older
	} else {
		h.newest = k.older
	}
	if k.older, k.newer = nil, nil; k.stop != nil {
		k.stop()
	}
}

// startSlow starts the heartbeats of the entries that it sees for the second time. It reports
// whether the watching task must continue.
func (h *heartbeats) startSlow() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for k := h.newest; k != nil; k = k.older {
		if c := k.tx.client; k.seen && k.stop == nil {
			ctx, stop := context.WithCancel(c.ctx)
			k.stop = stop
			c.options.Env.Go(func() { k.keepAlive(ctx) })
		}
		k.seen = true
	}
	h.watching = h.newest != nil
	return h.watching
}

// keepAlive renews the primary lock until ctx is done. Other clients judge
// all locks of a transaction by that one.
func (k *renewal) keepAlive(ctx context.Context) {
	c, start := k.tx.client, k.tx.start
	began := c.options.Env.Now()
	for pause := time.Duration(0); c.options.Env.Sleep(ctx, pause) == nil; pause = heartbeatInterval {
		if k.limit > 0 && c.options.Env.Now().Sub(began) > k.limit {
			c.heartbeats.remove(k)
			return
		}
		// The scheduler's clock decides when a lock expires, and it may have jumped.
		now, err := c.timestamp(ctx)
		if err != nil {
			continue
		}
		ttl := physical(now) - physical(start) + uint64(k.ttl.Milliseconds())
		// The lock may not be written yet, or be gone. The commit finds out, so no answer matters here.
		_, _, _ = c.do(ctx, c.atKey(k.primary, &wire.Heartbeat{Primary: k.primary, Start: start, TTL: ttl}))
	}
}
