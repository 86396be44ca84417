package intake

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/internal/phase"
)

// Frame accounts for a frame, or a part of one, from before it is received until its commands are
// answered. Its life begins with Admit or Reject.
type Frame struct {
	Refused error // if not nil, the answer to all its commands
	Arrival phase.Arrival

	load  *Load
	room  *Budget      // nil: it has none
	bytes int64        // of the room
	open  atomic.Int32 // commands that are not answered
}

// Admit waits until the frame may be received. HTTP/2's flow control holds the client meanwhile.
// When there is no room at the deadline the frame is received to be refused.
func (f *Frame) Admit(ctx context.Context, l *Load, room *Budget, bytes int64, deadline func() time.Time) {
	f.load, f.bytes, f.Arrival = l, bytes, phase.Arrive()
	if f.room = l.try(room, bytes); f.room != nil {
		return
	}
	patient, cancel := context.WithDeadline(ctx, deadline())
	defer cancel()
	if !room.wait(patient, bytes) {
		f.reject(ctx, errNoRoom)
		return
	}
	f.room = room
	f.Arrival.Admitted()
}

// Reject waits for room to receive a frame whose commands are all answered with err.
func (f *Frame) Reject(ctx context.Context, l *Load, bytes int64, err error) {
	f.load, f.bytes, f.Arrival = l, bytes, phase.Arrive()
	f.reject(ctx, err)
}

func (f *Frame) reject(ctx context.Context, err error) {
	f.Refused = err
	if f.load.refused.wait(ctx, f.bytes) {
		f.room = f.load.refused
	}
	f.Arrival.Admitted()
}

// Grow takes room for more of the frame, if there is some.
func (f *Frame) Grow(bytes int64) bool {
	grown := f.room != nil && f.room.try(bytes)
	if grown {
		f.bytes += bytes
	}
	return grown
}

// Begin puts the frame in service with so many commands, unless it is refused.
func (f *Frame) Begin(commands int) error {
	if f.Refused == nil {
		f.Refused = f.load.Begin()
	}
	if f.Refused == nil {
		f.open.Store(int32(commands))
	}
	return f.Refused
}

// Done records that commands are answered.
func (f *Frame) Done(commands int) {
	if f.Refused == nil && f.open.Add(int32(-commands)) == 0 {
		f.Leave()
		f.load.End()
	}
}

// Leave gives the frame's room back.
func (f *Frame) Leave() {
	if f.room != nil {
		f.room.Give(f.bytes)
		f.room = nil
	}
}
