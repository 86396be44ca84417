// Package events is the scheduler's audit log: the newest 10,000 events, in the scheduler's storage.
//
// An event reaches the log in one of three ways:
//
//   - [Log.Commit] sees every write of a term. If the write changes a store or a setting, it adds
//     the events to the same transaction, so neither exists without the other (describe.go).
//   - [Record] writes an event for a request whose effect is not stored, such as an operator. The
//     server acknowledges the request only if [Request.Finish] reports that its events are durable.
//   - [Observer] notices what nobody has asked for, such as a store that falls silent. Its events
//     wait in a queue, so nothing waits for them.
//
// Ids have no gaps and are never reused: each write is conditional on the key that holds the newest
// id. Reads go to the storage, so a new leader loads nothing, and a reader can continue at any
// leader.
package events
