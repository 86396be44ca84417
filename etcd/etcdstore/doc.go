// Package etcdstore keeps etcd's data model in one keyspace: keys with revisions, their events, and
// leases. Its rows are ordinary transactional keys. Each gateway opens a [Store] on the keyspace, and so
// does the store that leads its journal. FORMAT.md describes the rows, and ADRs 0055, 0063, 0066, 0082,
// 0084, 0085, 0096 and 0098 give the reasons.
//
// # The journal
//
// Every change is first written to a journal. An entry holds the changed rows of a batch of
// requests, and its key is the position before it. About once a second, a fold copies the changes of
// the latest entries to the rows themselves, which spread over all regions (fold.go). Entries stay
// until their revisions are compacted (trim.go). An automatic compaction leaves a summary of the
// changed keys, so that watches of other keys can still resume (summarize.go).
//
// A Store holds an immutable state: a base, which is a timestamp with the position that was folded by
// then, and a tail, which has the rows that have changed since. A read looks in the tail, and then in
// the snapshot at the base, whose single rows are cached (cache.go). All of this can be loaded again
// at any time. Three sources extend the state (publish.go):
//
//   - A round takes the waiting reads, and only then reads the journal at a new timestamp (round.go).
//   - The writer evaluates the waiting writes in order on a copy of the state, with etcd's own
//     evaluator, and makes their changes the next entry (writer.go). Writes fetch their rows before they
//     queue (prefetch.go), and a busy writer pauses for further ones (gather.go). Its entries grow
//     while it is behind (batch.go).
//   - The sequencer pushes its entries.
//
// # Long values
//
// A long value is compressed before its write queues, and stays so in entries, rows and caches
// (compression.go, key_rows.go).
//
// # Long ranges
//
// A count uses the numbers of keys in ranges that were counted before, which follow the base like the
// cache (counted_ranges.go). A long list reads several parts at a time (read_ahead.go). A filter or an
// order is applied while the range is read (selection.go).
//
// # Large deletions
//
// A change has the row's previous value, for watches and for reads of old revisions. A large deletion
// omits those values (delete.go). A state reaches the revisions before it from its base instead of
// undoing it, and a watch reads the values there (events_previous.go). A range with too many keys for
// one entry can be deleted in several ordinary deletions (delete_steps.go).
//
// # The sequencer
//
// Any Store may commit an entry in a transaction (commit.go), but several at a time would waste most
// commits. So only the Store of the journal's leader writes, which is the sequencer (sequencers.go). The
// gateways subscribe to it (subscriber_loop.go), and forward their writes (route.go).
//
// After a round, the sequencer opens an [Appender] on the end of the journal (replica.go). As long as
// that lasts, nobody else has written there, and so:
//
//   - The writer evaluates each batch on the state after its last proposed entry, and does not wait for
//     the commit (pipeline.go), nor for the scheduler (entry_times.go).
//   - Raft's lease confirms a state for a read, instead of a round (confirm.go). A gateway in another
//     process asks for that once for all its waiting reads (questions.go).
//
// After a rejection or another writer's commit, rounds and transactions serve the keyspace until the
// next Appender is open. upgrade.go has what gateways do beside a store of 0.6.0.
//
// # Leases
//
// A sequencer begins its term with an entry (term.go). It then keeps the true deadlines of leases in
// memory, on its monotonic clock, and ends the leases by those (deadlines.go). A lease's row has a
// deadline too, for the next sequencer (expiry.go). That stored deadline is minutes too late.
// While this reserve lasts, a renewal writes nothing. Leases end later while renewals may be
// delayed (availability.go).
//
// Stored deadlines have the time of the scheduler's timestamps, so no gateway's date matters
// (lease_clock.go). When the timestamps jump ahead, the sequencer stores the affected deadlines again.
// Any Store that has seen the jump assumes that a lease without a deadline in memory was renewed then.
//
// # Invariants
//
//  1. Each position has one entry, which was evaluated on exactly the entries before it. A transaction
//     began when the journal had no entry that its writer lacked, so any other entry for that position
//     causes a write conflict. An Appender ends before such an entry, and its own commits have no gap.
//  2. A published state has only committed entries, but may lack the latest. So a response needs the
//     commit of the request's own batch, or a confirmation that began after the request arrived. The
//     lease is one, because nobody can read an Appender's entry before the sequencer has published it.
//  3. A write is evaluated again, or sent to another sequencer, only if it has certainly had no effect.
//     A forwarded write takes effect only before the next sequencer has begun its term.
//  4. A stored deadline is never earlier than a time that was promised to the holder. Backups,
//     restores and other gateways can rely on it without asking the sequencer. Only a jump of the
//     timestamps breaks this, until the sequencer has noticed the jump.
//  5. A renewal in memory succeeds only after a confirmation has shown that neither the lease nor the term
//     had ended when it arrived. The next sequencer counts the full time from its own beginning, which
//     is later. Only an entry of the same term acts on a deadline in memory.
//  6. Once a write has acted on a deadline in memory, the lease's next renewal is a write too. The
//     journal then decides which of the two came first.
//
// # An example
//
// Store A is the sequencer, and B takes over while A is still alive. TestWorkedExample runs this.
//
//	time  event                                         deadline: stored  in A  in B
//	0     A grants a lease of 10 s, and puts its key              400     10
//	8     A renews it, and writes nothing                         400     18
//	9     B is elected, and commits its own term                  400     18    19
//	17    B renews the lease                                      400     18    27
//	22    A takes the lease for expired, but cannot
//	      commit its revocation. It finds B's entry
//	      in a round, and drops its deadlines.                    400           27
//	23    a renewal goes through the journal                      400.001       33
//	37    B has revoked the lease; a renewal in A fails
//
// B cannot know of the renewal at 8, so it assumes one at 9. If that happened again every few
// seconds, an abandoned lease would live until 400. A sequencer that follows a short term therefore
// stores the deadlines that it has assumed, and its successor adds nothing to those.
//
// # Histories
//
// [Create], [BeginImport] and [Restart] each begin a history, in which revisions only grow. A
// restored keyspace has lost the revisions that followed its backup, and clients may have seen them.
// So a Store does not serve rows that were copied until Restart has skipped those revisions. The same
// holds for a keyspace that has lost writes (loss.go). [Rebuild] also repairs its rows, and an
// [Undo] replaces its keys with earlier ones.
package etcdstore
