package lockwait

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// Timeout means that a key was still locked when the request's time was over.
type Timeout struct {
	percolator.Locked

	// Unchanged is the time since the key was last taken or freed, or 0 if that is unknown. Clients
	// do not check on a holder that has only just come.
	Unchanged time.Duration
}

// Unwrap returns the *percolator.Locked.
func (e *Timeout) Unwrap() error { return &e.Locked }

// Deadlock means that the request was ended because it closed a ring of waits.
type Deadlock struct {
	// Chain has at least two waits. Each holder is the next waiter, and the request is the last one.
	Chain []*waitpb.Wait
}

func (e *Deadlock) Error() string {
	own := e.Chain[len(e.Chain)-1]
	return fmt.Sprintf("deadlock of %d transactions: %d waits for %d", len(e.Chain), own.Waiter, own.Holder)
}
