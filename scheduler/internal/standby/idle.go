package standby

import (
	"time"

	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// observation is the last report of a follower that is not in charge.
type observation struct {
	standby.Request
	heard time.Time
}

func (s *Service) observe(req standby.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle = observation{req, s.o.Env.Now()}
	if req.Observation.End != 0 {
		s.newest = s.idle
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
