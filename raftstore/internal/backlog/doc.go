// Package backlog delays the committed entries of followers, so that they are applied in large
// batches.
//
// No client waits for a follower. When writes are spread over many regions, each arrives as an
// entry of its own, and applying it at once would cost a task, a result and a part of a small
// engine batch. A Backlog joins the entries of each region until the next tick instead.
//
// A region's tasks keep their order. To its peer, a backlog is therefore the same as a slow apply
// worker. The peer decides which entries can wait (raftstore/peer/steady.go).
package backlog
