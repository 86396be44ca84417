package commithook

import "time"

// After makes a *Tx of package kv/client commit above a timestamp that the scheduler has allocated
// a moment ago, instead of asking for a new one. The commit may then be ordered before
// commits of other keys that have succeeded since that timestamp.
var After func(tx any, timestamp uint64)

// LimitLocks makes the locks of a *Tx expire after at most ttl without a heartbeat, however much the
// transaction writes. The client sends a heartbeat every second.
var LimitLocks func(tx any, ttl time.Duration)

// AbandonLocks makes a *Client treat as expired the locks of all transactions that began before a
// timestamp. Such a transaction fails with a conflict, unless it has committed by then.
var AbandonLocks func(client any, before uint64)
