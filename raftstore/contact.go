package raftstore

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// Contact returns those of the stores that respond to a heartbeat that is sent after the call has
// begun. Such a response proves that Raft messages pass in both directions now. Contact waits for at
// most an election time-out, and wakes no region.
func (s *Store) Contact(ctx context.Context, stores []uint64) (reached []uint64) {
	began, tick := s.now(), s.config.TickInterval.Std()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(s.config.ElectionTicks)*tick)
	defer cancel()

	for {
		reached = reached[:0]
		for _, id := range stores {
			s.liveness.Add(id) // the store of a planned replica gets no pings yet
			if s.liveness.Stores().Of(id).Heard > began {
				reached = append(reached, id)
			}
		}
		if len(reached) == len(stores) || ctx.Err() != nil {
			return reached
		}

		_ = env.Real().Sleep(ctx, tick/2)
	}
}
