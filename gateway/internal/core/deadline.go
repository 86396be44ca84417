package core

import "time"

// describeDeadline returns the fields ttl_seconds and deadline of a response. A key that is overdue
// and not yet deleted has one second left, because 0 means that it does not expire.
func describeDeadline(deadline time.Time) (ttlSeconds uint64, text string) {
	if deadline.IsZero() {
		return 0, ""
	}

	left := (deadline.UnixMilli() - time.Now().UnixMilli() + 999) / 1000
	return uint64(max(left, 1)), deadline.UTC().Format("2006-01-02T15:04:05.000Z")
}
