package intake

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// Load counts the requests in service, and rejects new ones when the store stops.
type Load struct {
	store    uint64
	open     atomic.Int64 // calls, streams, and frames of streams
	stopping atomic.Bool

	// Requests take room before they are received, and release it when they are answered. Small
	// requests have their own room, so that reads continue while large writes wait. So do requests
	// that are received only to be rejected, and received calls that wait.
	large, small, refused, waiting *Budget
	patience                       time.Duration // how long a request waits for room
}

// smallRequest is the maximum size of a small request.
const smallRequest = 64 << 10

// New returns the load of a store whose large requests may take requestBytes. partBytes is the most
// that it receives at once. A request waits for room as long as patience.
func New(store uint64, requestBytes, partBytes int64, patience time.Duration) *Load {
	return &Load{
		store: store, patience: patience,
		large: newBudget(requestBytes), small: newBudget(requestBytes / 8), refused: newBudget(partBytes),
		waiting: newBudget(partBytes),
	}
}

// Begin counts a call or a frame. After an error the caller must not call End.
func (l *Load) Begin() error {
	l.open.Add(1) // before stopping is read, so that Drain waits for this request
	if l.stopping.Load() {
		l.open.Add(-1)
		return &region.Stopping{Store: l.store}
	}
	return nil
}

// BeginStream counts a stream, also when the store stops. The caller must call End.
func (l *Load) BeginStream() { l.open.Add(1) }

// End ends a call, a frame or a stream.
func (l *Load) End() { l.open.Add(-1) }

// Stop rejects all further calls and frames.
func (l *Load) Stop() { l.stopping.Store(true) }

// Open returns the number of calls, frames and streams that have not ended.
func (l *Load) Open() int64 { return l.open.Load() }

// Large returns where large requests find room.
func (l *Load) Large() *Budget { return l.large }

// BudgetOf returns where a request of so many bytes finds room.
func (l *Load) BudgetOf(bytes int64) *Budget {
	if bytes <= smallRequest {
		return l.small
	}
	return l.large
}

// try takes room if there is some, and returns it. Small requests may fill that of large ones,
// too: the backend refuses writes before all of it is full, and reads go on.
func (l *Load) try(room *Budget, bytes int64) *Budget {
	if room.try(bytes) {
		return room
	}
	if room == l.small && l.large.try(bytes) {
		return l.large
	}
	return nil
}

// wait is try for a call that has been received. The call queues for room, unless too many bytes
// already do: they occupy memory. wait returns nil if the call gets no room.
func (l *Load) wait(ctx context.Context, bytes int64) *Budget {
	room := l.BudgetOf(bytes)
	if free := l.try(room, bytes); free != nil {
		return free
	}
	if !l.waiting.try(bytes) {
		return nil
	}
	defer l.waiting.Give(bytes)
	patient, cancel := context.WithDeadline(ctx, l.Deadline())
	defer cancel()
	if !room.wait(patient, bytes) {
		return nil
	}
	return room
}

// Enter takes in a call that has been received. At its end the caller must give the room back, and
// call End.
func (l *Load) Enter(ctx context.Context, bytes int64) (*Budget, error) {
	if err := l.Begin(); err != nil {
		return nil, err
	}
	room := l.wait(ctx, bytes)
	if room == nil {
		l.End()
		return nil, errNoRoom
	}
	return room, nil
}

// Bytes returns the bytes of the requests that are being received or in service.
func (l *Load) Bytes() int64 {
	return l.large.used.Load() + l.small.used.Load() + l.refused.used.Load() + l.waiting.used.Load()
}

// Deadline returns the time until which a request that begins now may wait for room.
func (l *Load) Deadline() time.Time { return time.Now().Add(l.patience) }

var errNoRoom = &region.Busy{Reason: "too many bytes of requests in service"}
