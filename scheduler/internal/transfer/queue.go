package transfer

import "time"

// Queued is a move of a plan that has no operator yet.
type Queued struct {
	Region, From, To uint64
	Bytes            int64
	WaitsFor         string // completes "waits for", as in "its turn"
}

// Queue returns at most limit of the moves that have not begun, the number and the size of all of
// them, and the time until the whole plan is done.
type Queue func(limit int) (first []Queued, replicas int, bytes int64, remaining time.Duration)
