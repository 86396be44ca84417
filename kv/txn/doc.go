// Package txn serves the transactional requests of TiKV's clients: reads at a timestamp,
// pessimistic locks, commits in one round or in two, the resolution of abandoned locks, and the
// deletion of old versions.
//
// Start with KV. Every request names a region (region.Ref). A read takes a View. A write
// (command.go) latches its keys, takes a view, lets package percolator decide for each key,
// and writes once, in the term of that view. The keys stay latched until the write's
// outcome is known, even if the caller has left. The writes of a Group share these steps, and
// those of an Appender need not wait for each other.
//
// Invariants:
//
//   - A request writes all of its keys or none, unless it is too large for one log entry. Then
//     all keys are checked first, and the primary key is written first (pieces.go).
//   - Requests may be duplicated, delayed and reordered. A transaction that was rolled
//     back on a key never writes that key, and a commit timestamp never changes.
//   - A read sees every transaction committed at or before its timestamp, or returns the
//     lock that blocks it. KV.View documents the order of steps that ensures this.
//   - A commit time that the store calculates is above every read that any store has served
//     of its keys. flights.go ensures that for this store, and settler.go for the others.
//   - A client's timestamp raises calculated commit times only in the keyspace of the region
//     that its request names (max_ts.go).
//   - No read below the region's floor is served, and no lock at or below it is written.
//     The same holds before the cluster's promotion, but earlier locks can still be resolved.
//   - A read at or above a region's reset time sees the range deletion that raised it.
//   - A transaction prewrites no key that is being deleted as a range (fences.go), or that was
//     deleted so after its start (deleted_keys.go).
//   - A current read neither returns nor hides a key that is long past its deadline (overdue.go).
//   - A scan's answer is shorter than its limit only when the region has no more rows.
//
// Errors are request.Invalid for requests that can never succeed, the types in errors.go and in package
// percolator, region errors, and engine failures. The package knows neither gRPC nor Raft.
package txn
