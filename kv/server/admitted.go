package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/internal/phase"
)

// admitted accounts for a frame, or a part of one, from before it is received until its commands
// are answered.
type admitted struct {
	load    *load
	room    *intake // nil: it has none
	bytes   int64   // of the room
	refused error   // if not nil, the answer to all its commands
	late    *lateIDs
	arrival phase.Arrival
	open    atomic.Int32 // commands that are not answered
}

// admit waits until a frame may be received. HTTP/2's flow control holds the client meanwhile.
// When there is no room at the deadline the frame is received to be refused.
func (l *load) admit(ctx context.Context, room *intake, bytes int64, deadline func() time.Time) *admitted {
	arrival := phase.Arrive()
	if free := l.try(room, bytes); free != nil {
		return &admitted{load: l, room: free, bytes: bytes, arrival: arrival}
	}
	patient, cancel := context.WithDeadline(ctx, deadline())
	defer cancel()
	if room.wait(patient, bytes) {
		arrival.Admitted()
		return &admitted{load: l, room: room, bytes: bytes, arrival: arrival}
	}
	return l.reject(ctx, arrival, bytes, errNoRoom)
}

// deadline returns the time until which a request that begins now may wait for room.
func (l *load) deadline() time.Time { return time.Now().Add(l.patience) }

// reject waits for room to receive a frame whose commands are all answered with err.
func (l *load) reject(ctx context.Context, arrival phase.Arrival, bytes int64, err error) *admitted {
	in := &admitted{load: l, refused: err, arrival: arrival}
	if l.refused.wait(ctx, bytes) {
		in.room, in.bytes = l.refused, bytes
	}
	in.arrival.Admitted()
	return in
}

// grow takes room for more of the frame, if there is some.
func (a *admitted) grow(bytes int64) bool {
	grown := a.room != nil && a.room.try(bytes)
	if grown {
		a.bytes += bytes
	}
	return grown
}

// begin puts the frame in service with so many commands, unless it is refused.
func (a *admitted) begin(commands int) error {
	if a.refused == nil {
		a.refused = a.load.begin()
	}
	if a.refused == nil {
		a.open.Store(int32(commands))
	}
	return a.refused
}

// done records that commands are answered.
func (a *admitted) done(commands int) {
	if a.refused == nil && a.open.Add(int32(-commands)) == 0 {
		a.leave()
		a.load.end()
	}
}

// leave gives the frame's room back.
func (a *admitted) leave() {
	if a.room != nil {
		a.room.give(a.bytes)
		a.room = nil
	}
}
