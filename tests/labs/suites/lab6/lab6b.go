package lab6

import "errors"

// ErrCommitted rejects a rollback.
var ErrCommitted = errors.New("the transaction has committed the key")

// Requests holds the methods that your Steps need for part 6b.
//
// Requests are concurrent, but the suite runs one at a time. It switches to another only inside
// Event.Wait, Store.Snapshot and Store.Write. Your code therefore needs no mutex. It must not start
// a goroutine, or wait in any other way: a channel or a held mutex would stop the whole simulation.
type Requests interface {
	// NewLatches returns latches that are all free. They wait with events from newEvent.
	NewLatches(newEvent func() Event) Latches

	// NewExecutor returns the executor of a store. The latches are your own, in a wrapper through
	// which the suite sees the calls.
	NewExecutor(store Store, latches Latches) Executor
}

// Event happens once, like the closing of a channel. Any number of requests may wait for it.
type Event interface {
	// Wait returns when Wake has been called, before or during the wait. Other requests may run
	// between Wake and the return of Wait.
	Wait()

	// Wake makes the event happen. It never blocks, and a second call does nothing.
	Wake()
}

// Latches let one request at a time work on a key.
type Latches interface {
	// Acquire returns when the caller alone holds the latches of all keys. The caller holds them
	// until it calls release, which it does once.
	//
	//   - The keys come in any order, and a key may occur twice. Acquire gets its own copy of the slice.
	//   - A caller waits only while another caller holds, or waits for, one of its keys.
	//   - Callers never deadlock. They may be served in any order.
	Acquire(keys []string) (release func())
}

// Executor serves requests, each with one key or more. These rules hold for all its methods:
//
//   - If the step succeeds on every key, all changes reach the store in one Write before the
//     request returns nil. If nothing changes, the request need not write.
//   - If the step fails on some keys, the request changes nothing and returns one of their errors.
//   - If the store fails, the request returns that error. Errors may be wrapped.
//   - A request calls Acquire once, with all its keys and no others. It holds the latches whenever
//     it is in Snapshot or Write, and has released them when it returns, also after an error.
type Executor interface {
	// Prewrite applies Steps.Prewrite to each mutation. Their keys are different.
	Prewrite(mutations []Mutation) error

	// Commit applies Steps.Commit to each key. A key may occur twice.
	Commit(keys []string, start, commit uint64) error

	// Rollback applies Store.RollbackKey to each key. A key may occur twice.
	Rollback(keys []string, start uint64) error
}

// Mutation is a key, and the lock that a prewrite wants to put on it.
type Mutation struct {
	Key  string
	Lock Lock
}

// Store holds the keys of one region. Snapshot and Write take time, as they do with replication.
type Store interface {
	// Snapshot returns all keys as they are at the call. In this lab, it need not be closed.
	Snapshot() (Snapshot, error)

	// Write applies a batch atomically, just before it returns. In this lab, an error means that
	// nothing was written.
	Write(batch *Batch) error

	// RollbackKey is the step that rolls a transaction back on one key. It returns ErrCommitted if
	// that is too late. It is given here, and you write it in lab 7.
	RollbackKey(k *Key, start uint64) error
}

// Snapshot is a view of a store that later writes do not change.
type Snapshot interface {
	// Decide runs a step on a key as the snapshot shows it, and returns the step's error. If that
	// is nil, it adds the step's changes to the batch. Deciding a key twice does no harm.
	Decide(key string, batch *Batch, step func(*Key) error) error
}

// Batch collects changes for Store.Write. The zero value is empty.
type Batch struct {
	changed map[string]state // the new state of each key
}
