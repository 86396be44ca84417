// Package expiry deletes transactional keys when their deadlines have passed.
//
// Finding the keys and deleting them are separate steps, and only the second matters for safety:
//
//  1. The Index follows the engine on every replica. It holds spans of keys, each with the time at
//     which its first key may be due. It stores nothing. After a start or a snapshot, the rows are
//     in a backlog, which a paced scan works off (backlog.go).
//  2. When the time of a span has come, the Expirer reads its rows from the local engine, which
//     wakes no region (expirer.go). It queues the keys that are due in regions that the store leads,
//     and returns the others to the index.
//  3. A task for each region deletes the queued keys in ordinary transactions (delete.go). Each takes
//     a new timestamp, reads the deadlines again, and commits in one phase. So a renewal conflicts
//     with it like with any other writer.
//  4. A key that has a lock or a conflict gets a pessimistic transaction of its own (contended.go),
//     because a busy counter would otherwise never expire.
//
// Invariants:
//
//   - A key is deleted only if both the store's clock and the deleting transaction's start have
//     passed the deadline of its newest version. Both may come from one host, so they rely on
//     package clustertime to replace a wrong date.
//   - Every key whose newest version has a deadline is in a span, in the backlog, or with a task
//     that deletes it or returns it to the index.
//
// Keys are encoded unless they are called user keys, and times are Unix milliseconds. The package
// waits only through env.Env, so a simulation can run it.
package expiry
