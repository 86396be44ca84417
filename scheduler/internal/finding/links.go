package finding

import (
	"slices"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Link says that one process cannot reach another one.
type Link struct {
	From, To admin.Subject
	PeerPort bool // the link leads to the peer port of a scheduler, and not to its client port
}

// reportsSettle is how long a report may still name a scheduler that has started again, or a
// gateway's report a store.
const reportsSettle = 5 * time.Second

// links observes the broken links between processes that run. A process that is down has its own
// finding.
func (o *observer) links() {
	seen := make(map[Link]bool)
	ofStores := o.storeLinks()
	for i, l := range slices.Concat(ofStores, o.Links) {
		if seen[l] || !o.runs(l.From) || !o.runs(l.To) {
			continue
		}
		seen[l] = true

		from, to := process{Subject: l.From}, process{Subject: l.To}
		target := to.name()
		if l.PeerPort {
			target += " on its peer port"
		}

		found := o.add(linkBroken, l.From, to.command(), "%s cannot reach %s, so check the network and the firewalls between them",
			from.name(), target)
		found.detail, found.link = target, l
		if i >= len(ofStores) {
			found.after = reportsSettle
		}
	}
}

// storeLinks returns the broken links that the stores' heartbeats and the leader's probes show.
func (o *observer) storeLinks() (links []Link) {
	for _, l := range o.Health.BrokenLinks {
		links = append(links, Link{From: theStore(l.From), To: theStore(l.To)})
	}

	at := slices.IndexFunc(o.Members, func(m Member) bool { return m.Leads })
	if at < 0 {
		return links
	}
	leader := theScheduler(o.Members[at].Name)
	for _, s := range o.View.Stores {
		if s.LacksScheduler(o.View.Now) {
			links = append(links, Link{From: theStore(s.Meta.Id), To: leader})
		}
		if s.FailsProbes {
			links = append(links, Link{From: leader, To: theStore(s.Meta.Id)})
		}
	}
	return links
}

// runs reports whether a process is known to run. A gateway is known only by its reports.
func (o *observer) runs(p admin.Subject) bool {
	switch p.Kind {
	case admin.SubjectStore:
		id, _ := strconv.ParseUint(p.ID, 10, 64) // no store has the id 0
		s := o.View.Store(id)
		return s != nil && (s.Answers(o.View.Now) || s.LacksScheduler(o.View.Now)) && !o.View.Stopping(id)
	case admin.SubjectScheduler:
		return slices.ContainsFunc(o.Members, func(m Member) bool { return m.Name == p.ID && (m.Up || m.Leaderless) })
	}
	return true
}
