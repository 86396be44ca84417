// Package peer implements one replica of one region as a deterministic step machine over
// a [Raft].
//
// Start with Peer, Msg and Output. The owner, a raft worker of package raftstore, passes
// messages to Handle and calls Output once a round to collect their effects:
//
//	Msg ── Handle ──>   Raft    ── Output ──> log group            written and synced as one, for all regions
//	                                          Messages             may leave now
//	                                          AfterSync            vouch for what the group makes durable
//	                                          Apply                committed entries, with their replies
//	                                          Tasks                background work
//
// Msg is a closed set of types. life.go decides which of them a peer handles in each
// state, and handle.go dispatches them. Other goroutines see only Published: an immutable
// View (leader, term, range, lease) and a few indexes.
//
// Each protocol is described at the top of its file: split.go, merge.go, membership.go,
// roll_call.go, newcomer.go, destroy.go (removal), snapshot.go, quiesce.go (hibernation),
// follower_read.go, consistency.go, quarantine.go, force_lead.go and dissolve.go. steady.go says
// which work can wait while a region only replicates writes.
//
// Invariants:
//
//   - Every Propose and every Read is answered exactly once, unless the store
//     itself is gone. A proposal whose place in the log is not decided keeps
//     waiting; it is answered StaleCommand only when it certainly had no effect.
//   - Entries are handed to apply only when this store's own log has them
//     durable, so a restart never finds more applied than logged.
//   - The lease is counted from the moment a round of heartbeats or appends was about to be
//     sent, and is open only after an entry of the leader's own term was applied.
//   - A peer that sleeps is woken by its leader, or because this store has stopped
//     trusting its leader's store, and by nothing else (quiesce.go).
//   - The commit index alone is not synced in a busy region; the next write includes it.
//
// A peer starts no goroutine, takes no lock, reads no clock and writes nothing; its only
// IO is reading its own log. Package raftstore creates and destroys it.
package peer
