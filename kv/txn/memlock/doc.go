// Package memlock keeps the locks of a store in memory, and the max_ts that applies to all keys.
//
// The lock family of an engine is nearly empty of live rows and full of deleted ones, so
// readers ask the table which locks exist. One table serves all regions of a store: their
// ranges do not overlap, and a split or a merge changes no lock.
//
// # Order of visibility
//
// A write becomes visible in this order: the engine, the table (Applied, Replaced), the
// region's applied index, the answer to the client. A read at a time R goes the other way:
//
//  1. It raises max_ts to R: that of the table, or that of its keyspace in package txn.
//  2. It waits until everything that was acknowledged before the read has been applied.
//  3. It takes a View of the table.
//  4. It takes its view of the engine.
//
// Such a read misses no lock that matters. A lock matters if its transaction may commit at
// or before R. The client gets a commit time after every prewrite has been acknowledged;
// if that time is at most R, then R was allocated later, and step 2 covers the prewrite.
// So the View has the lock, unless a commit or a rollback has removed it; that was in the
// engine before it was in the table, and step 4 comes last, so the reader sees the result.
// If the store calculates the commit time itself, step 1 keeps that time above R, or the reader
// waits for the write before step 2 (see package txn).
//
// Such a read may meet a lock that has ended: the table can be older than the engine's
// view, never newer. So the reader looks for the lock in its engine view before it answers
// "locked". A command that has latched a key may rely on the table's row, because no other
// command changes that key meanwhile.
//
// Pessimistic locks are in the table too, but matter to no read: their prewrite is still to come.
//
// # Limit
//
// Above its limit, a table forgets the locks of one range of keys, the gap. Complete
// reports whether a range is free of it; if not, readers ask the engine. When half of the
// limit is free again, Applied reads the gap from the engine, a piece at a time.
package memlock
