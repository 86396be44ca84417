package client

import "fmt"

// Protocol is a way to commit a transaction. All protocols give the same guarantees.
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
