// Package mailbox holds the messages for one peer until its raft worker's next round.
//
// A peer in the steady state has no use yet for most of the news that a write causes: that its
// log is synced, that an entry is applied, that the second follower has it too. Such routine
// messages do not schedule the peer. They stay in the mailbox, in order, until another message or
// a tick comes. After every round the peer says which kinds can wait (raftstore/peer/steady.go).
package mailbox
