package inspector

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

// followMembers probes the schedulers until ctx ends. Requests never wait for a member that is down.
func (in *Inspector) followMembers(ctx context.Context) {
	for {
		members := in.probeMembers(ctx)
		if ctx.Err() != nil {
			return
		}
		in.members.Store(&members)
		_ = in.o.Env.Sleep(ctx, finding.ProbeEvery) // the next round sees the end of ctx
	}
}

// probeMembers asks the members that vote, in parallel. One that knows a leader is up.
func (in *Inspector) probeMembers(ctx context.Context) []finding.Member {
	listed := in.o.Members()
	members := make([]finding.Member, 0, len(listed)) // it never grows, so the probes keep their places
	var probes sync.WaitGroup
	for _, x := range listed {
		if x.Learner {
			continue
		}
		now := in.o.Env.Now()
		members = append(members, finding.Member{Name: x.Name, Host: hostOf(x), Asked: now, Answered: now})
		switch m := &members[len(members)-1]; {
		case x.ID == in.o.Self:
			m.Leads, m.Up, m.Vitals = true, true, in.o.Vitals(now)
		case len(x.ClientURLs) > 0:
			probes.Go(func() {
				if list := in.o.Ask(ctx, x.ClientURLs[0]); list.GetLeader().GetMemberId() != 0 {
					m.Up, m.Vitals, m.Answered = true, extpb.GetMembersResponse(list).Vitals(), in.o.Env.Now()
				} else {
					m.Leaderless = list != nil
				}
			})
		}
	}
	probes.Wait()
	return members
}

func hostOf(x member.Info) string {
	if len(x.ClientURLs) == 0 {
		return ""
	}
	return hosts.NameOf(x.ClientURLs[0])
}
