// Package gc runs the scheduler's half of garbage collection: it keeps the state of package
// safepoint durable, and moves it in rounds. Stores poll the collect point and delete.
//
// A round has these steps:
//
//  1. It takes the cluster's time minus the life of versions, but no time after a hold.
//  2. It looks for live transactions before that time, and stops at the oldest. This pass over
//     the locks ends only those of dead transactions.
//  3. It publishes the transaction safe point. The same write checks the holds again, so a hold
//     that was set meanwhile is honoured, and a later one for an earlier time is refused.
//  4. It ends all locks before the published time.
//  5. It moves the GC safe point, and with it the collect point. If only the hold of a chain of
//     backups has kept it from an overdue transaction, it then rolls that transaction back.
//  6. It ends the younger locks of dead transactions, because readers pay for each of them. This
//     pass neither moves nor holds a safe point: the round succeeds even if the pass fails or is
//     cut off after a minute. It also runs if an earlier step has failed because the stores refuse
//     to end one transaction.
//
// A transaction is dead if it is decided, if its primary lock has expired, or if that lock is
// missing and another of its locks expired more than a minute ago. Any reader may end such a
// transaction. Its client may still be running, if it has sent no heartbeat in time or needs that
// long for the primary lock; the commit then fails. Steps 2 and 6 change no other transaction.
//
// When a client moves the GC safe point, a round of step 4 alone follows.
//
// Keyspaces with a shorter history follow each round, and also have rounds of their own, twice in
// the shortest history. One pass ends the locks of dead transactions before the latest time that a
// keyspace wants. One write then moves each keyspace's safe point, but not past a hold or a live
// transaction. Only the cluster's safe point ever rolls a live transaction back.
//
// No step waits for clients to learn the new safe point, which they cache for ten seconds. A store
// refuses reads before the time up to which it has deleted.
//
// A Collector blocks only through its Options, so it runs in every [env.Env].
package gc
