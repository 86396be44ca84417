package txn

import "fmt"

// NotUpgraded means that a store or scheduler of an older release holds back the feature level of
// pessimistic locks. Clients look for the beginning of its text.
type NotUpgraded struct{}

func (*NotUpgraded) Error() string {
	return "pessimistic locks need feature level 3: upgrade all schedulers, and the stores that flotilla status names, " +
		"or use optimistic transactions"
}

// FutureTime means that a request has a timestamp that the scheduler has not allocated yet.
type FutureTime struct{ Asked, Newest uint64 }

func (e *FutureTime) Error() string {
	return fmt.Sprintf("invalid max_ts update: time %d is too far ahead of the newest timestamp %d", e.Asked, e.Newest)
}
