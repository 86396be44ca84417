package standby

import (
	"context"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// observation is the last report of a follower that is not in charge.
type observation struct {
	standby.Request
	heard time.Time
}

func (s *Service) observe(ctx context.Context, req standby.Request) error {
	s.mu.Lock()
	switch report := (observation{req, s.o.Env.Now()}); {
	case req.Observation.Idle:
		s.idle = report
	case req.Observation.End != 0:
		s.newest = report
	}
	s.mu.Unlock()

	if !req.Observation.Idle {
		return nil
	}
	return s.o.Start.hear(ctx, req.Observation.Checked)
}

// showIdle returns nil if the site has no follower. REQUIRES: s.mu.
func (s *Service) showIdle() *admin.IdleFollower {
	if !s.o.Start.hasFollower() {
		return nil
	}

	// The same process has reported as the follower in charge until a promotion.
	silence := min(s.o.Start.silence(), s.o.Env.Now().Sub(s.heard))
	return &admin.IdleFollower{
		Host: s.idle.Host, Location: s.idle.Location, SilentSeconds: seconds(silence),
		Unused: s.idle.Observation.Unused, Problem: strings.TrimSpace(s.idle.Problem),
	}
}

// showNewest returns nil if no follower has reported a layer. REQUIRES: s.mu.
func (s *Service) showNewest() *admin.StandbyLayer {
	seen := s.newest.Observation
	if seen.End == 0 {
		return nil
	}
	return &admin.StandbyLayer{End: seen.End, Final: seen.Final, LookSeconds: seconds(s.o.Env.Now().Sub(s.newest.heard) + seen.Ago)}
}
