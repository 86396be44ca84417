package finding

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/clustertime"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// linksReported is how long the schedulers may take to report a broken link.
const linksReported = 8 * time.Second

// members observes the schedulers that are down.
func (o *observer) members() {
	for i := range o.Members {
		m := &o.Members[i]
		if m.Up || o.cutOff(m) {
			continue
		}

		found := o.add(schedulerDown, theScheduler(m.Name), "flotilla member list", "scheduler %s is down or cannot reach the others, so start it or replace it", m.Name)
		found.host = m.Host
		if m.Leaderless {
			found.after = linksReported
		}
	}
}

// cutOff reports whether a broken link to or from the leader explains why a member knows no leader.
// Starting or replacing that member would not help.
func (s *State) cutOff(m *Member) bool {
	at := slices.IndexFunc(s.Members, func(m Member) bool { return m.Leads })
	if !m.Leaderless || at < 0 {
		return false
	}

	member, leader := theScheduler(m.Name), theScheduler(s.Members[at].Name)
	return slices.Contains(s.Links, Link{From: member, To: leader, PeerPort: true}) ||
		slices.Contains(s.Links, Link{From: leader, To: member, PeerPort: true})
}

// process is a store or a scheduler that answers.
type process struct {
	admin.Subject
	extpb.Vitals
	leads bool
	ahead time.Duration // of the leader's clock; negative if it is behind
}

func (p *process) name() string { return p.Kind + " " + p.ID }

// command returns the command that shows where the process runs.
func (p *process) command() string {
	if p.Kind == admin.SubjectStore {
		return "flotilla store show " + p.ID
	}
	return "flotilla member list"
}

// processes returns those that have sent vitals.
func (o *observer) processes() (all []process) {
	for _, s := range o.View.Stores {
		if s.Stats == nil || !s.Answers(o.View.Now) {
			continue
		}
		if v := extpb.StoreStats(s.Stats).Vitals(); !v.Clock.IsZero() {
			all = append(all, process{Subject: theStore(s.Meta.Id), Vitals: v, ahead: v.Clock.Sub(time.Unix(0, s.Meta.LastHeartbeat))})
		}
	}
	for i := range o.Members {
		if m := &o.Members[i]; m.Up && !m.Vitals.Clock.IsZero() {
			ahead := max(m.Vitals.Clock.Sub(m.Answered), 0) + min(m.Vitals.Clock.Sub(m.Asked), 0)
			all = append(all, process{Subject: theScheduler(m.Name), Vitals: m.Vitals, leads: m.Leads, ahead: ahead})
		}
	}
	return all
}

// rights observes the processes that cannot enforce them.
func (o *observer) rights() {
	add := func(p admin.Subject) {
		o.add(unsecured, p, "flotilla access show", "permissions are on, but %s %s lacks TLS or a list of names, so complete its [security] section and restart it", p.Kind, p.ID)
	}
	for _, id := range o.Unsecured {
		add(theStore(id))
	}
	for i := range o.Members {
		if m := &o.Members[i]; m.Vitals.Unsecured {
			add(theScheduler(m.Name))
		}
	}
}

// maxSkew is how far a clock may be from the leader's.
const maxSkew = clustertime.Tolerance

// clocks observes the clocks that are wrong.
func (o *observer) clocks() {
	if o.LeaderAhead == 0 {
		o.compareWithLeader()
		return
	}

	for _, p := range o.processes() {
		switch ahead := p.ahead + o.LeaderAhead; {
		case ahead > maxSkew:
			o.clockDiffers(&p, ahead, "ahead of", "the cluster's time")
		case ahead < -maxSkew:
			o.clockDiffers(&p, ahead, "behind", "the cluster's time")
		}
	}
}

func (o *observer) clockDiffers(p *process, by time.Duration, direction, others string) {
	o.add(clocksDiffer, p.Subject, p.command(), "the clock of %s is %s %s %s, so check the time service of its machine", p.name(), span(by.Abs()), direction, others)
}

// compareWithLeader observes the clocks that differ from the leader's. If most do so in one direction,
// it is the leader's that is wrong.
func (o *observer) compareWithLeader() {
	var leader *process
	var ahead, behind []*process
	all := o.processes()
	for i := range all {
		switch p := &all[i]; {
		case p.leads:
			leader = p
		case p.ahead > maxSkew:
			ahead = append(ahead, p)
		case p.ahead < -maxSkew:
			behind = append(behind, p)
		}
	}
	for _, group := range []struct {
		list                []*process
		direction, opposite string
	}{{ahead, "ahead of", "behind"}, {behind, "behind", "ahead of"}} {
		if leader != nil && 2*len(group.list) > len(all) {
			o.clockDiffers(leader, group.list[0].ahead, group.opposite, "most others")
			continue
		}
		for _, p := range group.list {
			o.clockDiffers(p, p.ahead, group.direction, "the leading scheduler's")
		}
	}
}

// maxLead is how far timestamps may be ahead of the clock. A recovered scheduler begins ahead of it.
const maxLead = time.Minute

// timestamps observes that the leader's clock is behind the timestamps, whose time then stands still.
func (o *observer) timestamps() {
	if o.TimestampsAhead > maxLead {
		o.add(timestampsAhead, theCluster, "flotilla member list",
			"timestamps are %s ahead of the leading scheduler's clock, so check that clock; until it has caught up, commit times stand still, and no lock or old version expires",
			span(o.TimestampsAhead))
	}
}
