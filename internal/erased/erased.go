package erased

import "fmt"

// Text is in the text of every Error. The wire has no other form for this error.
const Text = "is older than a range deletion"

// Error means that a store cannot tell whether an earlier attempt has committed a transaction.
type Error struct{ Start uint64 }

func (e *Error) Error() string {
	return fmt.Sprintf("transaction %d %s, which has removed its records: "+
		"read its keys outside the range to see whether it has committed", e.Start, Text)
}
