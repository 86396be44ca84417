// Package lab2 judges a Raft: elections (2a), the log (2b), restarts (2c), snapshots (2d) and
// leader transfer (2e).
//
// The interface is the product's own, [peer.NewRaft] and the required methods of [peer.Raft].
// Only part 2e needs [peer.Transferrer].
//
// The steps run the solution in package group, which checks Raft's invariants and the contract
// of [raft.Ready] after every call. Scripted steps also write messages by hand, so these fields
// of eraftpb.Message are common ground, besides From, To and the sender's Term:
//
//	MsgRequestVote          Index, LogTerm: the candidate's last entry
//	MsgRequestVoteResponse  Reject
//	MsgHeartbeat            Commit: at most the index that the recipient has accepted in this term
//	MsgHeartbeatResponse    nothing
//	MsgAppend               Index, LogTerm: the entry before Entries; Entries; Commit
//	MsgAppendResponse       Reject; without it Index: the log matches the leader's up to there
//	MsgSnapshot             Snapshot, as Storage.Snapshot returned it; the answer is a MsgAppendResponse
//	MsgTimeoutNow           nothing
//
// All other fields and types are the solution's own, including the rest of a rejection. The
// network may lose, repeat, delay and reorder messages, and drop entries from the end of an append.
//
// Of raft.Config a solution must follow ID, the three numbers of ticks, Applied and Rand, its only
// source of randomness. It may follow the rest. So it may refuse votes for ElectionTicks after it
// has heard a leader or has restarted, step down without a quorum if CheckQuorum is set, and ask
// for pre-votes: puppets grant a MsgRequestPreVote with a MsgRequestPreVoteResponse of its Term.
//
// Status must fill in what [peer.Raft] lists and, from lab 2d on, FirstIndex.
package lab2
