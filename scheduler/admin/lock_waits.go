package admin

import (
	"context"
	"encoding/json"
	"net/http"
)

// LockWaits says which transactions wait for the locks of which others. It holds no keys.
type LockWaits struct {
	Waiting int           `json:"waiting"` // requests, in the whole cluster
	Locks   []AwaitedLock `json:"locks"`   // at most 200, the longest queue first
	Omitted int           `json:"omitted_locks"`

	// Missing lists the stores that did not respond.
	Missing []MissingStore `json:"missing"`
}

// AwaitedLock is a lock with its queue.
type AwaitedLock struct {
	Holder Moment `json:"holder"` // the start of the transaction
	Store  uint64 `json:"store,string"`
	Region uint64 `json:"region,string"` // 0 if the scheduler knows none

	// HolderWaitsFor is the start of a transaction for which the holder itself waits, or 0.
	HolderWaitsFor uint64 `json:"holder_waits_for,string"`

	Waiting int          `json:"waiting"`
	Waiters []LockWaiter `json:"waiters"` // the five oldest transactions, which come first
}

// LockWaiter is a transaction that waits for a lock.
type LockWaiter struct {
	Start Moment `json:"start"`

	// Seconds is how long its present request has waited. Clients ask again after a second.
	Seconds float64 `json:"seconds"`
}

// LockWaits returns the locks for which transactions wait now.
func (c *Client) LockWaits(ctx context.Context) (*LockWaits, json.RawMessage, error) {
	return call[LockWaits](ctx, c, http.MethodGet, "flotilla/lock-waits", nil)
}
