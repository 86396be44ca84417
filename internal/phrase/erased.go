package phrase

import "fmt"

// Erased is in the text of every ErasedError. The wire has no other form for this error.
const Erased = "is older than a range deletion"

// ErasedError means that a store cannot tell whether an earlier attempt has committed a transaction,
// because a range deletion may have removed its records. Stores send it, and the client recognizes it.
type ErasedError struct{ Start uint64 }

func (e *ErasedError) Error() string {
	return fmt.Sprintf("transaction %d %s, which has removed its records: "+
		"read its keys outside the range to see whether it has committed", e.Start, Erased)
}
