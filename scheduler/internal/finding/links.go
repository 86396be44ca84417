package finding

import (
	"slices"
	"strconv"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Link says that one process cannot reach another one.
type Link struct{ From, To admin.Subject }

// links observes the broken links between processes that run. A process that is down has its own
// finding.
func (o *observer) links() {
	seen := make(map[Link]bool)
	for _, l := range o.Links {
		if seen[l] || !o.runs(l.From) || !o.runs(l.To) {
			continue
		}
		seen[l] = true

		from, to := process{Subject: l.From}, process{Subject: l.To}
		o.add(linkBroken, l.From, to.command(), "%s cannot reach %s, so check the network and the firewalls between them",
			from.name(), to.name()).detail = to.name()
	}
}

// runs reports whether a process is known to run. A gateway is known only by its reports.
func (o *observer) runs(p admin.Subject) bool {
	switch p.Kind {
	case admin.SubjectStore:
		id, _ := strconv.ParseUint(p.ID, 10, 64) // no store has the id 0
		s := o.View.Store(id)
		return s != nil && s.Answers(o.View.Now) && !o.View.Stopping(id)
	case admin.SubjectScheduler:
		return slices.ContainsFunc(o.Members, func(m Member) bool { return m.Name == p.ID && m.Up })
	}
	return true
}
