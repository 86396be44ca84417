// Package client is the Go client for a Flotilla cluster.
//
// Connect with [Dial], or with [New] and a custom [Locator]. Use [Client.Txn] to read and write
// single keys, and [Client.Update] and [Client.View] for larger transactions. [Client.Get],
// [Client.Put], [Client.Scan] and related methods work on raw keys instead.
// [Client.Watch] follows the changes of either kind.
//
// A cluster holds only one of the two kinds of data, and its first write decides which. A keyspace
// of API V2 holds both, unless it was created with a kind; see Options.Keyspace.
//
// A Client is safe for concurrent use and should be shared, because it sends concurrent requests
// in batches. It sends every request to a region's leader, except for the reads of [Client.ViewWith].
//
// # Errors and retries
//
// A write has one of three outcomes:
//   - No error: the write took effect.
//   - [*OutcomeUnknown]: the write was sent. It may have taken effect, or may do so later.
//   - Any other error: the write had no effect.
//
// [Client.BatchPut], [Client.BatchDelete] and [Client.DeleteRange] consist of several
// writes, so they may have taken partial effect after any error.
//
// The client retries after temporary failures, such as an election, a split or a busy
// store, until the context is done or Options.Budget is spent. It sends a raw write again
// only if the previous attempt certainly had no effect. After an unknown outcome, the
// caller decides whether repeating the write is safe.
//
// These error types, and the errors such as [ErrConflict], have a method Code() string. It returns a
// stable name for logs and metrics, which docs/reference/errors.md explains.
//
// # Transactions
//
// Transactions follow Percolator, as in TiKV. A [Tx] buffers its writes, and the commit uses the
// fastest [Protocol] that fits them:
//   - In one phase, a single request writes all versions.
//   - With async commit, the transaction has committed once all keys are locked. The lock of one
//     key, the primary key, lists the others, so any client can find that out.
//   - In two phases, the client locks all keys and then commits the primary key, which decides.
//
// A client that meets a lock learns the state of its transaction from the primary key. All
// transactional commands are safe to repeat, so the outcome is unknown only if the client gives up
// after it has sent the deciding requests. [Client.Settle] turns it into a definite one.
//
// An optimistic transaction holds locks only while it commits. The client renews them every second,
// and removes them afterwards, whatever the outcome. If it dies, is closed or does not reach
// a store, the locks expire after three seconds (up to ten for a large transaction), and the next
// client that meets one ends the transaction. Until then a writer waits. A reader usually passes a
// lock of two phases, by making the transaction commit later. It waits for a lock of async commit,
// if the primary key is not locked yet, and if readers have recently kept the lock's client from
// committing.
//
// A client that breaks the protocol can leave locks that never end. [Client.ForceEnd] ends them.
//
// Stores delete the versions that are older than the GC safe point. A transaction that started
// before that point fails with [ErrTooOld].
//
// # Pessimistic and serializable transactions
//
// [Client.UpdateWith] takes [TxOptions]. In a pessimistic transaction, [Tx.GetForUpdate] locks a key
// at once, and waits on the store while another transaction holds it. The first locked key is the
// primary key. The commit locks the other written keys, and then continues as above. Pessimistic
// locks hold no values, so readers ignore them. An optimistic commit that meets one has a conflict.
//
// A serializable transaction adds the keys that it has read to its commit, as locks that change no
// value. They conflict like writes, which rules out write skew on these keys. If it has scanned,
// it also looks for new keys in its ranges before it commits the primary key.
//
// # Reads on replicas
//
// [Client.ViewWith] can send reads to followers, or to the replicas in the client's zone, and can read
// stale data, which needs no leader. If a replica cannot serve a read, the leader does. A store that
// has failed such a read, or has not responded within Options.Silence, is avoided for five seconds.
//
// # The path of a request
//
// A cache maps the key to its region and leader. The request joins the queue of a BatchCommands
// stream to the leader's store. The stream's sender packs the queued requests into frames, and its
// receiver delivers each response to the calling goroutine. Commands that BatchCommands lacks
// (compare-and-swap, checksum, time to live) are unary calls. A commit queues the requests for all
// its regions at once, and starts goroutines for them only after a failure (queued.go).
//
// From the age of one second, a client watches the scheduler, and updates the regions and addresses
// that it has cached. If the scheduler has no watch, or Options.NoWatch is set, the client corrects
// its cache only after a store has rejected a request.
package client
