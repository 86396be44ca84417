package server

import (
	"math"
	"sync/atomic"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// Room is the memory budget of a store's large answers, from when they are built until they are
// sent. It implements request.SizedRoom.
type Room struct {
	limit  int64
	unsent func() int64 // encoded, and not on the wire
	making atomic.Int64
	queued atomic.Int64 // made, and waiting for their turn on a stream
}

// NewRoom returns room for so many bytes.
func NewRoom(bytes int64) *Room { return &Room{limit: bytes, unsent: func() int64 { return 0 }} }

// Take reserves bytes, or returns a *region.Busy above the limit.
func (r *Room) Take(bytes int) error {
	for {
		making := r.making.Load()
		if r.Bytes()+int64(bytes) > r.limit {
			return &region.Busy{Reason: "too many bytes of answers are being made or wait to be read"}
		}
		if r.making.CompareAndSwap(making, making+int64(bytes)) {
			return nil
		}
	}
}

// Size returns the limit.
func (r *Room) Size() int { return int(min(r.limit, math.MaxInt)) }

// mostOfOne returns the most that one answer counts for, as in request.SizedRoom. A client that
// reads a larger one slowly thus leaves a quarter of the room to others.
func (r *Room) mostOfOne() int { return r.Size() / 4 * 3 }

// Give releases the bytes of a successful Take.
func (r *Room) Give(bytes int) { r.making.Add(-int64(bytes)) }

// Bytes returns the bytes in use.
func (r *Room) Bytes() int64 { return r.making.Load() + r.queued.Load() + r.unsent() }
