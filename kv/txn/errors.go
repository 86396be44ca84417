package txn

import "fmt"

// FutureTime means that a request has a timestamp that the scheduler has not allocated yet.
type FutureTime struct{ Asked, Newest uint64 }

func (e *FutureTime) Error() string {
	return fmt.Sprintf("invalid max_ts update: time %d is too far ahead of the newest timestamp %d", e.Asked, e.Newest)
}
