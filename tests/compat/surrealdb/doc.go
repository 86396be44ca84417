// Package surrealdb uses a running cluster the way SurrealDB's optimistic transactions do
// through client-rust, and the way that client's default transactions do, which are pessimistic. It
// contains no code of either. It follows these facts, in which that client differs from client-go:
//
//   - Every request is a unary call, and its context has only the region, epoch, peer and
//     API version.
//   - A scan goes to all its regions at once, each with the full limit.
//   - Only the pairs of a scan or batch get are searched for errors.
//   - A reader never passes a live lock. It waits ten times, and then fails.
//   - Locks are resolved for a whole region, never by key.
//   - The status of a transaction must have one of three shapes; another one is a panic.
//   - A busy server and an entry that is too large are errors for the application.
//   - A prewrite has neither min_commit_ts nor max_commit_ts, and there is no fallback from
//     async commit or one-phase commit. SurrealDB asks for both unless
//     SURREAL_TIKV_ASYNC_COMMIT and SURREAL_TIKV_ONE_PHASE_COMMIT are false.
//   - A pessimistic lock asks for the store's default wait, and may name a key twice.
//   - A pessimistic prewrite has an action for every key of the transaction, not of the request.
//   - A pessimistic transaction rolls back only its pessimistic locks, even after a prewrite.
//
// The tests of the keyspace DEFAULT make the requests of client-rust's examples, and the raw
// requests of client-java. Each needs a cluster whose kind of data is undecided.
//
// Two rules differ on purpose, so that a slow machine passes: region errors are retried until
// the test's deadline, not ten times, and a commit removes its locks before it returns.
//
// The environment names the cluster; the runner in tests/compat starts it.
package surrealdb
