package client

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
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

const (
	heartbeatInterval = lockTTL / 3

	// heartbeatPatience is the longest that a heartbeat waits for a timestamp.
	heartbeatPatience = heartbeatInterval / 4
)

// maxLockAge ends the heartbeats of a pessimistic transaction that its program has forgotten.
const maxLockAge = time.Hour

// renewal sends the heartbeats of a commit, or of the locks of a pessimistic transaction.
type renewal struct {
	tx      *Tx
	primary []byte
	ttl     time.Duration
	limit   time.Duration // of the heartbeats; 0 means none
	entry   tasks.Entry
}

// Run renews the primary lock until ctx is done. Other clients judge
// all locks of a transaction by that one.
//
// The scheduler's clock decides when a lock expires, and it may jump. So each heartbeat asks for a
// timestamp. If it gets none, the client's clock continues from the last one.
//
// The interval includes the heartbeat itself. One that has waited for a new leader is outdated when it
// arrives, and the store spares the lock only briefly.
func (k *renewal) Run(ctx context.Context) {
	c, start := k.tx.client, k.tx.start
	began := c.options.Env.Now()
	origin := k.tx.began // the time since then is the age of the transaction
	for due := began; c.options.Env.Sleep(ctx, max(due.Sub(c.options.Env.Now()), 0)) == nil; {
		due = c.options.Env.Now().Add(heartbeatInterval)
		if k.limit > 0 && c.options.Env.Now().Sub(began) > k.limit {
			c.heartbeats.Remove(&k.entry)
			return
		}

		limited, cancel := env.WithTimeout(ctx, c.options.Env, heartbeatPatience)
		now, err := c.timestamp(limited)
		cancel()
		local := c.options.Env.Now()
		if err == nil {
			origin = local.Add(-Timestamp(now).Time().Sub(k.tx.StartTS().Time()))
		}

		ttl := uint64((max(local.Sub(origin), 0) + k.ttl).Milliseconds())
		// The lock may not be written yet, or be gone. The commit finds out, so no answer matters here.
		_, _, _ = c.do(ctx, c.atKey(k.primary, &wire.Heartbeat{Primary: k.primary, Start: start, TTL: ttl}))
	}
}
