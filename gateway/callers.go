package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/caller"
)

// callersInterval is how often the gateway names the callers that it has named before.
const callersInterval = 10 * time.Second

// reportCallers tells the scheduler who uses the gateway, until ctx ends. These users may never
// call a scheduler themselves, and flotilla access enable must warn before it locks them out.
func (s *Server) reportCallers(ctx context.Context) {
	var reported uint64
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.service.NewCallers():
		case <-time.After(callersInterval):
		}

		callers, mark := s.service.CallersSince(reported)
		if err := s.nameCallers(ctx, callers); err != nil {
			s.log.Debug("recent callers were not reported", "err", err)
			continue
		}
		reported = mark
	}
}

// nameCallers adds the names to a cheap call. A scheduler of an earlier release ignores them.
func (s *Server) nameCallers(ctx context.Context, callers []caller.Identity) error {
	ctx, cancel := context.WithTimeout(ctx, callersInterval)
	defer cancel()

	for some := range slices.Chunk(callers, caller.MaxRecent) {
		if _, err := s.scheduler.IsBootstrapped(caller.WithRecent(ctx, some)); err != nil {
			return err
		}
	}
	return nil
}
