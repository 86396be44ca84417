package schedulers

import (
	"fmt"

	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// grantLeader makes the stores that an administrator has named lead all regions of which they have
// a replica.
type grantLeader struct {
	leaderLimit
	sampler
}

func (*grantLeader) Name() string { return settings.GrantLeader }

func (g *grantLeader) Propose(s *State, why *verdict.List) *Proposal {
	for _, store := range s.Settings.Schedulers[g.Name()].Stores {
		if text := s.CannotLead(store); text != "" {
			why.Add(0, store, "store %d is granted its leaders, but %s", store, text)
			continue
		}
		t := s.Tally(store)
		why.Add(0, store, "store %d is granted its leaders, and leads %d of its %d regions", store, t.Leaders, t.Regions)
		for r := range g.followersOf(s.View, store) {
			if text := s.leaderFixed(r); text != "" {
				why.Add(r.ID(), store, "region %d %s", r.ID(), text)
			} else if s.NextLeader(r, []uint64{store}, why) != 0 {
				return &Proposal{Name: "grant-leader", Region: r, Goal: transfer(r, store), Why: fmt.Sprintf("store %d is granted its leaders", store)}
			}
		}
	}
	return nil
}
