// Package safepoint decides how far garbage collection may go. It is a step machine: its input
// is requests and the cluster's time, both as timestamps, which never go back.
//
// Three times only grow:
//
//   - The transaction safe point is a promise to clients: a transaction that began at or after it
//     can read and write. It never passes a [Hold].
//   - The GC safe point is the time before which old versions are not wanted. It never passes the
//     transaction safe point.
//   - LocksEnded is the time up to which the scheduler itself has ended all locks. It stays below
//     the transaction safe point, because a transaction that began exactly there may still write.
//
// Stores delete up to the smaller of the last two. Clients may move the first two, but never the
// third, so no client can have a version deleted that a remaining lock depends on.
//
// A keyspace may have a later safe point of its own, a [KeyspacePoint]. Only rounds move it, and
// only after they have ended the locks, so one time does the work of all three.
package safepoint
