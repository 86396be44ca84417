// Package lock provides locks and leader elections on transactional keys.
//
// [Acquire] and [TryAcquire] return a [Lock], which renews itself until it is released or lost. An
// election is a lock whose holder has a name: see [Campaign], [Leader] and [Observe].
//
// A process can be paused at any point, and continue when its lock has another holder. So stop work
// when [Lock.Context] ends, but do not rely on that alone. Write to the cluster with [Lock.Update],
// and give other systems [Lock.Token].
//
// # Protocol
//
// A lock is the key with its name. Clients in other languages can share it by the same steps:
//
//   - To acquire it, put a unique value with a time to live (TTL), if the key is absent. The commit
//     timestamp is the fencing token. To wait, watch the key.
//   - To renew it, repeat the put if the key still has that value.
//   - To guard a transaction, lock the key in it and compare the value. The transaction then
//     commits before the key's deletion, or not at all.
//   - To release it, delete the key if it still has that value.
//
// The holder counts the TTL on its monotonic clock, from before it sent the last successful put. It
// renews after a quarter, and gives up after three quarters. The last quarter is for stopping its
// work, and for the skew between the servers' clocks.
//
// Waiters are served in no particular order, and a lock is not reentrant.
package lock
