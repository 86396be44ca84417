package client

import "fmt"

// Protocol is a way to commit a transaction. All protocols give the same guarantees.
//
// Transactions follow Percolator, as in TiKV. A [Tx] buffers its writes, and the commit uses the
// fastest protocol that fits them:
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
// In a pessimistic transaction, the first locked key is the primary key. The commit locks the other
// written keys, and then continues as above. Pessimistic locks hold no values, so readers ignore
// them. An optimistic commit that meets one has a conflict.
//
// A serializable transaction, which is the default, adds the keys that it has read to its commit,
// as locks that change no value. They conflict like writes, which rules out write skew on these keys.
// If it has scanned, it also looks for new keys in its ranges before it commits the primary key.
//
// A client that breaks the protocol can leave locks that never end. "flotilla txn end" ends them.
type Protocol int

// The protocols, the fastest first. A transaction that does not fit one uses the next.
const (
	// OnePhase commits in a single request, without locks. All keys must be in one region, and
	// the transaction may write up to 1,024 keys and 1 MiB.
	OnePhase Protocol = iota

	// AsyncCommit returns as soon as all keys are locked. The transaction may write up to
	// 256 keys, which together have up to 4 KiB.
	AsyncCommit

	// TwoPhases locks all keys and then commits the primary key. A store may also demand it
	// of any transaction, for example just after an election.
	TwoPhases
)

// The primary lock of an async commit lists all other keys, which limits them.
const (
	asyncKeys     = 256
	asyncKeyBytes = 4 << 10
)

func (p Protocol) String() string {
	switch p {
	case OnePhase:
		return "one-phase"
	case AsyncCommit:
		return "async-commit"
	case TwoPhases:
		return "two-phases"
	}
	return fmt.Sprintf("Protocol(%d)", int(p))
}

func fitsAsyncCommit(items []item) bool {
	size := 0
	for i := 0; i < len(items) && size <= asyncKeyBytes; i++ {
		size += len(items[i].key)
	}
	return len(items) <= asyncKeys && size <= asyncKeyBytes
}
