// Package watch runs a watch: it keeps a stream to each store that serves a part of the range, and
// passes the responses through a changes.Sequence to the caller.
//
// The loop runs in the caller's task, and owns all state. Whatever may block runs in other tasks, which
// post their results to the loop's mailbox: receiving, sending, finding stores and resolving locks. A
// stream receives its next response only when the loop has taken the last one, so a slow caller slows
// its streams down, and nothing piles up. All tasks wait through env.Env, so a simulation can run them.
package watch
