// Package raftstore runs the replicas of one store.
//
// Start with Store, Options and Write. A Store accepts writes and reads for its
// regions, and exchanges Raft messages with other stores through a Transport. It
// keeps the logs in a logstore.Store and the data in an engine.Engine. The caller
// opens and closes both.
//
// # Files
//
//	setup       store.go, parts.go, options.go, config.go, bootstrap.go, drain.go, manual.go
//	requests    write.go, read.go, view.go, floor.go, admin.go, reply.go, limits.go,
//	            progress.go (reads that need no leader)
//	messages    receive.go, router.go
//	loops       raft_worker.go, output.go, after_sync.go, apply_worker.go
//	replicas    lifecycle.go, newcomer.go, claims.go (merges), snapshots.go,
//	            stale_replicas.go, retired_logs.go, consistency.go
//	recovery    lost_quorum.go, lost_quorum_report.go, heirs.go
//	reporting   reporter.go, load.go, status.go, leading.go, metrics.go
//
// # Sub-packages
//
//	peer        one replica as a step machine; the steps of split, merge, snapshot and removal
//	apply       turns committed entries into engine batches
//	admission   decides on a message from another store
//	region      descriptors, their index, and the errors of requests
//	keys        the keys of the store's own records
//	logstore    the Raft logs of all regions on disk
//	logwriter   one write and one sync for many rounds
//	recovery    finds the replicas on disk and completes interrupted work
//	fsck        checks the disk of a stopped store
//	transport   carries messages between stores
//	liveness    heartbeats between stores
//	loop        queues, wake-ups and workers
//	worker      background work: reports, snapshots, scans, log space
//	traffic     counts and samples reads and writes, for heartbeats and splits by load
//	slowscore   rates how slow a disk or an engine is
//
// These are under internal:
//
//	mailbox     the messages that wait for a peer; routine ones do not schedule it
//	backlog     delays the committed entries of followers, so that they share batches
//	idmap       the router's table
//	lease       how long a leader may read alone
//	packed      keeps a hibernating peer in little memory
//	splitter    decides where to split a region, and proposes the split
//	throttle    holds writes back while the engine has too much debt
//	diskguard   rejects writes before the disk is full
//
// # The path of a proposal
//
//	caller            Store.Submit: admission, encode, mailbox; while the engine has too
//	                  much debt, the throttle holds it back before the mailbox
//	raft worker       a round: every waiting message, peer.Handle; then every touched
//	                  peer.Output; messages leave, one log group goes to the log writer
//	log writer        one write and one sync of everything queued; votes and
//	                  acknowledgements leave; peer.Persisted goes back to the mailboxes
//	raft worker       a later round: the entry is committed, and goes to the apply worker
//	apply worker      a round: one engine batch for many regions; then the applied indexes
//	                  are published; then the replies
//
// No stage waits for a timer, and no loop waits for room in another loop's queue. Work
// for which no client waits may be put off until the next tick (peer/steady.go).
// Queues are slices that a loop takes as a whole. Config's limits and Raft's
// windows bound their length.
//
// A read runs in the caller's goroutine while the peer's published view has a
// lease, and goes through the peer otherwise (read.go).
//
// # The order of writes
//
// The order of these steps determines the state after a crash. A test crashes
// between every two of them. The files in parentheses describe the protocols.
//
//	step                                          after a crash before the next step
//	bootstrap
//	  1 log: descriptor mark, hard state, empty   the engine knows nothing: Open writes the
//	    log at 5, one group                       initial state again from the mark
//	  2 engine: region state and apply state      complete
//	write
//	  3 log: entries and hard state, one group,   the entry is there; no client got a
//	    one sync                                  reply unless a quorum has it
//	  4 votes and acknowledgements                the leader may count this replica
//	  5 engine: data and applied index, one batch the batch is there whole or not at all, and
//	    (not synced)                              not after one that is missing; Raft delivers
//	                                              the missing entries again
//	  6 reply                                     a quorum has the entry durable
//	checkpoint (apply/progress.go)
//	  K1 engine: apply states that progress rows  the rows stand for the remaining states
//	    stand for, in several batches
//	  K2 engine: the rows are overwritten, or     rows that remain have no effect
//	    deleted at a stop or a start
//	range deletion
//	  7 engine: delete in chunks, not atomic      repeated: the apply index is still before it
//	  8 engine: apply state past the entry        complete
//	split (peer/split.go)
//	  P1 engine: states of all parts and the old  the batch is there, then P2; or not at all, and
//	    region's apply state, one batch           the entry is applied again, then P2
//	  P2 log: the new regions' logs begin at 5,   Open finds them. When the engine has lost P1,
//	    with any earlier vote, one group          they wait until the entry is applied again
//	  P3 the new peers are created                complete
//	merge (peer/merge.go)
//	  M1 log of the source: PrepareMerge            as any entry
//	  M2 engine: the source is Merging, with its    the batch is there, or the entry comes again
//	    apply state
//	  M3 log of the target: CommitMerge             as any entry; the target waits again
//	  M4 log of the source: missing entries, from   it is there; the target waits again
//	    CommitMerge
//	  M5 engine: the source's data and apply state  the batch is there, or the entries come again
//	  M6 engine: the source's tombstone, the        both or neither: M5 came before it
//	    target's range and apply state, one batch
//	  M7 the engine reports it durable              the source's log is still there, unused
//	  M8 log: the source's log is destroyed         complete
//	snapshot (peer/snapshot.go)
//	  S1 file: verified, synced, renamed, its       no intent names the file: it is removed
//	    directory synced
//	  S2 engine: flushed                            the same
//	  S3 log: intent, empty log at the snapshot,    Open installs, from S4 on
//	    hard state, one group
//	  S4 engine: ranges cleared, rows written,      the same
//	    in steps
//	  S5 engine: region state and apply state       the batch is there, then S6; or not, then S4
//	  S6 the engine reports it durable              the same
//	  S7 log: intent removed                        complete; the file is removed
//	change of members (peer/membership.go)
//	  C1 log: the change, as an entry               as for a write
//	  C2 engine: descriptor and apply state, one    the batch is there, or the entry is applied again
//	    batch                                       before this replica counts votes by either
//	  C3 log: a later entry, on a quorum            the removed replica remains, not yet notified
//	  C4 the removed replica is notified            it may be notified again, and asks
//	new regions of a recovery (heirs.go)
//	  H1 engine: the old replica's rows that no     the replica is there without them, and the
//	    new region gets                             recovery repeats its command
//	  H2 engine: its tombstone and the new states,  both or neither; Open begins the logs
//	    one batch, flushed
//	  H3 log: the new regions' logs begin at 5      complete
//	removal of a replica (peer/destroy.go, retired_logs.go)
//	  D1 engine: tombstone, one batch               it is there, then D2; or not, and the replica is
//	                                                as it was, and asks again
//	  D2 engine: rows, some at a time               Open removes the rest
//	  D3 engine: apply state, one batch             the same
//	  D4 the engine reports it durable              Open finds a log and a tombstone, then D5
//	  D5 log: destroyed                             complete; the tombstone stays
//	comparing replicas (peer/consistency.go)
//	  H1 log: ComputeHash, as an entry              it is applied again, and the rows hashed again
//	  H2 log: VerifyHash, as an entry               the same: a replica detects its difference again
//	  H3 log of a replica that differs: a mark      the replica is quarantined
//	compaction
//	  9 the engine reports a sequence durable     the log still holds the entries that it covers
//	 10 log: compact mark up to that apply index  replay begins after it
//	 11 log: whole segments are purged            nothing needs them
//
// So the log is the write-ahead log of the engine, and Open has no replay code:
// Raft starts at the engine's apply index and delivers the committed entries
// after it.
//
// # Invariants
//
//   - A write is acknowledged only when it is durable on a quorum and visible here.
//   - The applied index is never ahead of this store's own durable log.
//   - Every Submit and every SubmitRead is answered once, whatever happens.
//   - The first storage error is final: it goes to Options.Fatal, pending writes
//     end with an undetermined outcome, and nothing is acknowledged after it.
//   - With Options.Manual there is no goroutine: Step runs one step of every loop
//     in a fixed order, StepPart of one kind of loop, so the same calls give the
//     same messages, log groups and batches.
package raftstore
