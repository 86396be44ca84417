// Package etcdstore keeps etcd's data model in one keyspace: keys with revisions, their events, and
// leases. It uses only the transactions of kv/client. FORMAT.md describes the rows, and ADR 0055
// gives the reasons.
//
// # The journal
//
// Every change is first written to a journal. An entry holds the changed rows of a batch of
// requests, and its key is the position before it. Two writers that have seen the same journal
// therefore write the same key, and only one of them commits. That is the only coordination that
// safety needs, so any number of processes may open a [Store] on one keyspace.
//
// About once a second, a fold copies the changes of the latest entries to the rows themselves, which
// spread over all regions. A Store holds an immutable state: a base, which is a timestamp with the
// position that was folded by then, and a tail, which has the rows that have changed since. A read
// looks in the tail, and then in the snapshot at the base, whose single rows are cached (cache.go).
// All of this can be loaded again at any time.
//
// # Rounds
//
// One goroutine runs rounds (round.go):
//
//  1. It takes the waiting requests, and only then begins a transaction.
//  2. It reads the journal after its state, and applies the entries of other writers. The state now
//     has every write that was acknowledged before the requests arrived, so the reads continue, each
//     in its own goroutine.
//  3. It evaluates the writes in order on a copy of the state, with etcd's own evaluator. Those
//     that have arrived since step 1 join them.
//  4. It commits their changes as the next entry.
//  5. It publishes the copy, and responds. After a conflict, the writes join the next round instead.
//
// Three more goroutines fold the journal (fold.go), compact and trim it (trim.go), and end the leases
// that are due (expiry.go).
//
// # Histories
//
// [Create], [BeginImport] and [Restart] each begin a history, in which revisions only grow. A
// restored keyspace has lost the revisions that followed its backup, and clients may have seen them.
// So a Store does not serve rows that were copied until Restart has skipped those revisions. The same
// holds for a keyspace that has lost writes (loss.go). [Rebuild] also repairs its rows.
package etcdstore
