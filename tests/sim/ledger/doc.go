// Package ledger judges the transactions of a simulated cluster from the inside.
//
// The ledger knows the true outcome of every transaction, even if no message shows it. It takes each
// row from the first replica that applies it, and checks these rules:
//
//   - A transaction has one outcome and one commit time on all keys. An async commit has committed
//     once all of its keys have async locks, at the largest of their minimum commit times.
//   - A commit time, and the minimum of an async lock, is above every read of the key that a store
//     has answered. If a store has calculated it, it is within the bounds of the request.
//   - No version appears at or below a point up to which stores may delete.
//   - No key is locked or committed for a request that found the floor at or above its start.
//   - A lock keeps all other writers off its key, and ends with its version. Commits of a key rise,
//     and an optimistic transaction overwrites none that is later than its start.
//   - A replica with a closed time has the lock or version of every transaction that commits by then.
//     No version appears at or below the resolved time of all stores.
//
// It also judges the messages of transactions, which show what a history cannot:
//
//   - All responses agree with the ledger, and no request presumes an outcome that it does not have.
//     That includes the reads of followers. A locking read returns the newest value.
//   - The wait chain of a deadlock is a ring of requests that were sent.
//   - No other client ends a transaction before its locks expire, and the scheduler none before its
//     grace has passed.
//   - A client removes its own locks, unless it dies or reports that it could not.
//   - A store refuses a time as too old only if the scheduler has let it delete up to there.
package ledger
