package server

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// load counts the requests in service, and rejects new ones when the store stops.
type load struct {
	store    uint64
	open     atomic.Int64 // calls, streams, and frames of streams
	stopping atomic.Bool

	// Requests take room before they are received, and release it when they are answered. Small
	// requests have their own room, so that reads continue while large writes wait. So do requests
	// that are received only to be rejected, and received calls that wait.
	large, small, refused, waiting *intake
	patience                       time.Duration // how long a request waits for room
}

// smallRequest is the maximum size of a small request.
const smallRequest = 64 << 10

func newLoad(store uint64, l *Limits) load {
	return load{
		store: store, patience: l.Patience,
		large: newIntake(l.RequestBytes), small: newIntake(l.RequestBytes / 8), refused: newIntake(int64(l.PartBytes)),
		waiting: newIntake(int64(l.PartBytes)),
	}
}

// begin counts a call or a frame. After an error the caller must not call end.
func (l *load) begin() error {
	l.open.Add(1) // before stopping is read, so that Drain waits for this request
	if l.stopping.Load() {
		l.open.Add(-1)
		return &region.Stopping{Store: l.store}
	}
	return nil
}

func (l *load) end() { l.open.Add(-1) }

// intake returns where a request of so many bytes finds room.
func (l *load) intake(bytes int64) *intake {
	if bytes <= smallRequest {
		return l.small
	}
	return l.large
}

// try takes room if there is some, and returns it. Small requests may fill that of large ones,
// too: the backend refuses writes before all of it is full, and reads go on.
func (l *load) try(room *intake, bytes int64) *intake {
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
func (l *load) wait(ctx context.Context, bytes int64) *intake {
	room := l.intake(bytes)
	if free := l.try(room, bytes); free != nil {
		return free
	}
	if !l.waiting.try(bytes) {
		return nil
	}
	defer l.waiting.give(bytes)
	patient, cancel := context.WithDeadline(ctx, l.deadline())
	defer cancel()
	if !room.wait(patient, bytes) {
		return nil
	}
	return room
}

// enter takes in a call that has been received. At its end the caller must give the room back, and
// call end.
func (l *load) enter(ctx context.Context, bytes int64) (*intake, error) {
	if err := l.begin(); err != nil {
		return nil, err
	}
	room := l.wait(ctx, bytes)
	if room == nil {
		l.end()
		return nil, errNoRoom
	}
	return room, nil
}

// RequestBytes returns the bytes of the requests that are being received or in service.
func (s *Server) RequestBytes() int64 {
	return s.load.large.used.Load() + s.load.small.used.Load() + s.load.refused.used.Load() + s.load.waiting.used.Load()
}

var errNoRoom = &region.Busy{Reason: "too many bytes of requests in service"}

// intake is a memory budget for requests. "Room" means bytes of such a budget.
type intake struct {
	free *semaphore.Weighted
	size int64
	used atomic.Int64
}

func newIntake(size int64) *intake {
	size = max(1, size)
	return &intake{free: semaphore.NewWeighted(size), size: size}
}

// share returns the room that a request takes. A request larger than the intake takes all of it.
func (in *intake) share(bytes int64) int64 { return min(bytes, in.size) }

// try takes room if it is free and no request waits for it.
func (in *intake) try(bytes int64) bool {
	taken := in.free.TryAcquire(in.share(bytes))
	if taken {
		in.used.Add(bytes)
	}
	return taken
}

// wait waits for room and takes it. It reports false if ctx ends first.
func (in *intake) wait(ctx context.Context, bytes int64) bool {
	taken := in.free.Acquire(ctx, in.share(bytes)) == nil
	if taken {
		in.used.Add(bytes)
	}
	return taken
}

func (in *intake) give(bytes int64) {
	in.used.Add(-bytes)
	in.free.Release(in.share(bytes))
}
