package client

import (
	"context"
	"sync"
	"time"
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

// heartbeats lists the commits in progress. Most end within milliseconds, and cost neither a task
// nor a timer: one task of the client watches the list, and starts the heartbeats of the slow ones.
type heartbeats struct {
	mu       sync.Mutex
	newest   *committer
	watching bool
}

// renewal is a commit's entry in heartbeats.
type renewal struct {
	older, newer *committer
	seen         bool   // by the watching task
	stop         func() // nil until the heartbeats begin
}

func (h *heartbeats) add(k *committer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if k.renewal.older = h.newest; h.newest != nil {
		h.newest.renewal.newer = k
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

func (h *heartbeats) remove(k *committer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := k.renewal
	if r.older != nil {
		r.older.renewal.newer = r.newer
	}
	if r.newer != nil {
		r.newer.renewal.older = r.older
	} else {
		h.newest = r.older
	}
	if k.renewal = (renewal{}); r.stop != nil {
		r.stop()
	}
}

// startSlow starts the heartbeats of the commits that it sees for the second time. It reports
// whether the watching task must continue.
func (h *heartbeats) startSlow() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for k := h.newest; k != nil; k = k.renewal.older {
		if c := k.tx.client; k.renewal.seen && k.renewal.stop == nil {
			ctx, stop := context.WithCancel(c.ctx)
			k.renewal.stop = stop
			c.options.Env.Go(func() { k.keepAlive(ctx) })
		}
		k.renewal.seen = true
	}
	h.watching = h.newest != nil
	return h.watching
}

// keepAlive renews the primary lock until ctx is done. Other clients judge
// all locks of a transaction by that one.
func (k *committer) keepAlive(ctx context.Context) {
	c, start := k.tx.client, k.tx.start
	for pause := time.Duration(0); c.options.Env.Sleep(ctx, pause) == nil; pause = heartbeatInterval {
		// The scheduler's clock decides when a lock expires, and it may have jumped.
		now, err := c.timestamp(ctx)
		if err != nil {
			continue
		}
		ttl := physical(now) - physical(start) + uint64(k.ttl.Milliseconds())
		// The lock may not be written yet, or be gone. The commit finds out, so no answer matters here.
		_, _, _ = c.do(ctx, c.atKey(k.primary, &heartbeatCommand{primary: k.primary, start: start, ttl: ttl}))
	}
}
