// Package workload runs random transactions through the real client, records their history,
// and checks it.
//
// Several kinds of transactions share one run. The keys are dealt out to them in turn, so that
// each kind spans all regions and range reads cover all kinds.
//
//   - Bank moves money between accounts, and audits that the total stays 0.
//   - LongFork counts up single keys, and checks that all readers see one order of the counts.
//   - Lists appends to lists, for [isolation.Lists].
//   - Skew reads a pair of keys and writes one of them, so that write skew appears.
//   - Mixed gets, puts, deletes and reads ranges at random, also over its own writes.
//   - Booking inserts a key into a range that it finds empty, so that phantoms appear.
//
// A [Mode] makes a transaction of any kind pessimistic or serializable, gives it locking reads,
// or lets it read on followers.
//
// Some read-only transactions read at an earlier time, and some values are so long that a
// store keeps them apart from their locks.
//
// The same code runs against real processes and in the deterministic simulator. It takes
// time and randomness from its caller, starts no goroutine, and holds no lock during a call
// of the client. The history stays correct if such a call never returns, provided that the commit of
// a write-only transaction runs its deferred calls before the history is checked.
package workload
