// Package raft implements consensus for one group, as a state machine.
//
// A Node is one member. It takes messages, ticks and proposals, and answers with a Ready:
// what to write, what to send, what to apply. It starts no goroutine, takes no lock,
// reads no clock and does no IO but to read its own log through Storage. The same inputs
// give the same outputs, byte for byte; the only randomness is Config.Rand, which draws
// election time-outs and the nonce of follower reads.
//
// # Methods
//
//	New            a node from its Storage; Campaign for a group without a leader
//	Tick           one unit of time, the same everywhere in the group
//	Step           a message from another member
//	Propose        an entry; its place is known at once, its outcome later
//	ReadIndex      the index that makes a read linearizable; the answer is in Ready.Reads
//	FollowerRead   the same on any member: a follower asks its leader
//	Learn          entries that are known to be committed from outside the group
//	Ready          take everything there is to do
//	Persisted      the Readys up to a number are durable
//	AppliedTo      the entries up to an index are applied
//	Report...      the outcome of sending
//
//	ProposeConfChange, ApplyConfChange   propose and apply a membership change
//	TransferLeader                       pass leadership to another voter
//	LeaderGone                           the leader's process is known to have exited
//	ForceLead                            a group without a quorum continues with its survivors
//	Quiesce, Wake, QuiescentLease        an idle group sleeps
//
// # A round
//
// The caller hands in everything that has arrived, then takes one Ready. However
// many proposals, answers and reads came in, a member gets at most one stretch of
// appends and one heartbeat for all of them. A proposal by itself sends nothing.
//
//	Step Step Propose Propose Tick ...      in memory only
//	Ready n ──┬── Messages                  leave now, beside the write
//	          ├── HardState, Entries ─ sync ─ Persisted(n) ─ MessagesAfterSync of n leave
//	          └── Committed ─ apply ─ AppliedTo
//
// Further Readys may be taken while a sync runs.
//
// # The caller's duties
//
//  1. Write HardState, Snapshot and Entries of all Readys in the order of their
//     numbers; Entries replace whatever the log has from their first index on.
//     After a sync that covers Ready n, Storage shows it, and then Persisted(n).
//     Without MustSync there is nothing that must be written, and a HardState
//     with only a new commit index may wait for the next write.
//  2. Send Messages at any time. They promise nothing that a crash could take back: a
//     leader's appends and heartbeats, pre-votes, refusals, and the echo of a heartbeat.
//     Send MessagesAfterSync of Ready n when Ready n and all before it are durable: votes
//     given, requests for votes (they tell of the own vote), and accepted appends. Loss,
//     repetition and reordering are allowed for all of them. A Ready without MustSync may
//     have such messages too, when an earlier write is still in progress.
//  3. Apply Snapshot and Committed in order, and call AppliedTo; without it the node
//     stops delivering entries at MaxCommittedBytes and never campaigns past a change of
//     configuration. Data may become durable later than this; on a restart Config.Applied
//     says where the data is, and entries come again from there. For a membership change
//     call ApplyConfChange before AppliedTo, and keep the configuration with the data:
//     InitialState must give the one that was in force at Config.Applied, also when the
//     data fell back.
//  4. Answer Reads once applied up to their index. When Role shows another role, term or
//     leader, fail the reads that have not been delivered. Any change in Role ends the
//     lease, because a transfer may have begun.
//  5. When nothing has happened for a while, Quiesce, and tick no more while Quiesced.
//     When another store is lost or found, Wake the groups with a member there.
//     QuiescentLease lists the duties of the stores.
//
// # Invariants
//
// Term and commit index never fall; a vote changes only with the term; applied <=
// delivered <= committed <= last; an entry at or below the commit index is never
// replaced; an entry delivered for applying is durable on a quorum and, unless
// ApplyUnpersisted, on this disk. Our own breach of them panics with the identity and the
// numbers. A message can never cause a panic: one that no correct member sends is
// rejected with an error, before anything but perhaps the term changed.
//
// # Where this differs from the thesis (Ongaro 2014)
//
//   - Sections 3.4 and 4.2.3: a vote, also a pre-vote, is rejected while a leader was
//     heard within the shortest election time-out, and for as long after a restart,
//     because a restarted node has forgotten whether it heard one. A leader's read lease
//     stands on both. A group of one voter is exempt, and so is the first start of a
//     node.
//   - Section 9.6 (pre-vote): a yes carries the term asked about, a no that of
//     the answering node.
//   - Section 3.4: vote requests and rejections carry the sender's commit index (raft-rs
//     has the same rule).
//   - Section 10.2.1: the leader sends while its own disk syncs, and counts
//     itself in a quorum only when that is done. So does the sync run beside
//     everything else: Persisted may come several Readys later, and entries that
//     were replaced meanwhile are not taken for durable (see unstable).
//   - Section 6.4: reads are confirmed by numbered heartbeat rounds. A number is
//     used once; an answer never speaks for a round that was sent later. After OfferRound, a
//     new entry carries a round in place of a heartbeat.
//   - Section 6.4.1: a follower's read index request has a unique number and a nonce for
//     the node's run, so that no response confirms a read that began after the request
//     was sent.
//   - Section 5.3: a rejected append carries a term beside the index, so that
//     either side skips a whole term of disagreement at a time.
//   - Commit indices are not broadcast. They travel with the next append, or the
//     next heartbeat; a leader answers its client without either. Where followers
//     should act on an entry at once, Announce sends a heartbeat.
//   - Section 4.1: a configuration is in force when its entry is applied, not when it is
//     appended. So a leader proposes the next change only when it has applied the one
//     before and committed in its term, and no node campaigns with a committed change to
//     apply. Then two configurations that are used at one time are always neighbours, and
//     neighbours meet in every quorum. It rests on the commit index being written
//     together with the entries that came with it.
//   - Section 4.2.1: a newcomer is a learner until it has everything that was
//     committed at the last heartbeat.
//   - Section 4.2.2: a leader does not remove itself; leadership is transferred first. A
//     leader that is removed by its predecessor's proposal stays until a quorum of the
//     others has heard of it.
//   - Section 4.3: one change of one voter is made in a single step, any other by
//     a joint configuration, which is left by a second entry.
//   - Section 3.10: a transfer is numbered, and a voter does not break its promise for
//     one that it knows to be over. So a lease is safe from MsgTimeoutNow, however late
//     it comes.
//   - Not in the thesis: of equal logs the higher priority is elected; a leader
//     that asks for a vote itself is known to lead no more; idle groups sleep.
//
// # Where to read on
//
// election.go, leader.go, follower.go and log.go with unstable.go are Raft itself;
// forked.go is for a majority that has lost acknowledged entries. read_index.go,
// follower_read.go, membership.go, transfer.go, forced.go and quiescence.go each begin
// with the whole of their protocol. Packages quorum, tracker and confchange are the
// arithmetic.
//
// The package does not know regions, stores or time in seconds. Package
// raftstore/peer drives it; raft/rafttest is a group of nodes in a text file, and
// testdata holds the texts. TestSmallWorld tries everything that can happen in a
// small group, TestRandomSchedules much of what can happen in a larger one, and
// tests/mutants shows what each of them would find.
package raft
