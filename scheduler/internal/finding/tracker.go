package finding

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// MaxPerCode is how many findings of one code are listed, so that one fault of many stores does not
// hide the others.
const MaxPerCode = 10

// Tracker follows the findings of one term. The zero value is ready. It is not safe for concurrent use.
type Tracker struct {
	entries []entry         // in the order of the list
	fewest  map[uint64]int  // the fewest replicas that each store has had during its drain
	moves   map[string]move // the last move of each hold, by its key

	disks map[uint64]diskTrend // by store

	tokensLastOn time.Time // the last state in which tokens were accepted; zero if there was none
}

// An entry is an observation with its history.
type entry struct {
	observation
	since, last time.Time
	listed      bool
}

// Update takes the next state, and returns the findings.
func (t *Tracker) Update(s *State) *admin.Findings {
	t.followDrains(s.Drains)
	t.followHolds(s)
	t.followDisks(s.View)
	if !s.TokensOff {
		t.tokensLastOn = s.View.Now
	}
	t.merge(s.View.Now, observe(s, t))
	list := &admin.Findings{
		Now: s.View.Now.UTC(), Survives: append([]admin.Survival{}, s.Survives...), Findings: []admin.Finding{},
	}
	summary := s.Health.Sentence
	peerLinks := t.peerLinks()
	if len(peerLinks) > 0 {
		summary.AddFault("a link between schedulers is broken")
	}
	if len(s.Members) > 0 {
		list.Survives = append(list.Survives, admin.Survival{Of: admin.SubjectScheduler, Failures: spareMembers(s.Members, peerLinks)})
	}
	for i := range s.Members {
		if m := &s.Members[i]; s.cutOff(m) {
			summary.AddFault(memberDown(m.Name))
		}
	}
	if s.serves() {
		noteStoppedKeyspaces(&summary, s.EtcdKeyspaces)
	}
	t.noteLockouts(&summary)

	counts := make(map[*Kind]int)
	lostHosts := make(map[string]admin.Subject) // they are listed before their parts
	for i := range t.entries {
		e := &t.entries[i]
		if !e.listed {
			continue
		}
		if e.kind == schedulerDown {
			summary.AddFault(memberDown(e.subject.ID))
		}
		if counts[e.kind]++; counts[e.kind] > MaxPerCode {
			list.Omitted++
			continue
		}
		if e.kind == hostDown {
			lostHosts[e.subject.ID] = e.subject
		}
		list.Findings = append(list.Findings, admin.Finding{
			Code: e.kind.Code, Severity: e.kind.Severity, Since: e.since.UTC(), Subject: e.subject,
			Text: e.text, Command: e.command, Manual: e.kind.Manual, PartOf: lostHosts[e.host],
		})
	}

	noteCritical(&summary, list.Findings)
	list.OnlyGatewaysDown = noteGatewayOutage(&summary, s.Gateways)
	list.Healthy, list.Summary = summary.Healthy, summary.String()
	return list
}

func memberDown(name string) string { return "scheduler " + name + " is down" }

// noteCritical makes the cluster unhealthy beside a critical finding that no other check covers.
func noteCritical(summary *health.Sentence, findings []admin.Finding) {
	for i := range findings {
		if f := &findings[i]; summary.Healthy && f.Severity == admin.SeverityCritical && f.Code != gatewaysDown.Code {
			summary.AddFaultFirst("it has the critical finding " + f.Code)
		}
	}
}

// noteLockouts makes the cluster unhealthy while all requests of an application are rejected.
func (t *Tracker) noteLockouts(summary *health.Sentence) {
	var names []string
	for i := range t.entries {
		if e := &t.entries[i]; e.listed && e.kind == applicationLockedOut {
			names = append(names, strconv.Quote(e.subject.ID))
		}
	}

	switch names = slices.Compact(names); len(names) {
	case 0:
	case 1:
		summary.AddFaultFirst("application " + names[0] + " is locked out")
	default:
		summary.AddFaultFirst("applications " + enumerate(names) + " are locked out")
	}
}

// Count returns the number of findings of a kind after the last Update, including omitted ones.
func (t *Tracker) Count(k *Kind) (n int) {
	for i := range t.entries {
		if t.entries[i].kind == k && t.entries[i].listed {
			n++
		}
	}
	return n
}

// followDrains updates t.fewest. It forgets the drains that have ended or have nothing left.
func (t *Tracker) followDrains(drains []Drain) {
	fewest := make(map[uint64]int, len(drains))
	for _, d := range drains {
		fewest[d.Store] = min(d.Left, cmp.Or(t.fewest[d.Store], d.Left))
	}
	t.fewest = fewest
}

// A move records when the leader first saw a hold at a timestamp.
type move struct {
	to   uint64
	seen time.Time
}

// followHolds updates t.moves.
func (t *Tracker) followHolds(s *State) {
	moves := make(map[string]move, len(s.Holds))
	for _, h := range s.Holds {
		m, known := t.moves[h.Key()]
		if !known || m.to != h.At || m.seen.After(s.clusterTime()) {
			m = move{to: h.At, seen: s.clusterTime()}
		}
		moves[h.Key()] = m
	}
	t.moves = moves
}

// merge replaces the entries by those that are observed now or still linger.
func (t *Tracker) merge(now time.Time, observed []observation) {
	known := make(map[identity]*entry, len(t.entries))
	for i := range t.entries {
		known[t.entries[i].identity] = &t.entries[i]
	}
	var next []entry
	for _, o := range observed {
		e := entry{observation: o, since: now, last: now}
		if old := known[o.identity]; old != nil {
			e.since, e.listed = old.since, old.listed
			delete(known, o.identity)
		}
		e.listed = e.listed || now.Sub(e.since) >= cmp.Or(o.after, o.kind.after)
		next = append(next, e)
	}
	for i := range t.entries {
		if e := &t.entries[i]; known[e.identity] != nil && e.listed && e.kind.linger > 0 && now.Sub(e.last) < e.kind.linger {
			next = append(next, *e)
		}
	}
	slices.SortFunc(next, func(a, b entry) int { return a.compare(b.identity) })
	t.entries = next
}

// peerLinks returns the listed broken links to the peer ports of schedulers.
func (t *Tracker) peerLinks() (links []Link) {
	for i := range t.entries {
		if e := &t.entries[i]; e.listed && e.link.PeerPort {
			links = append(links, e.link)
		}
	}
	return links
}

// spareMembers returns how many more schedulers may fail before the majority is lost. Only one end
// of a broken link counts, because the two cannot form a majority together.
func spareMembers(members []Member, broken []Link) int {
	up := make(map[string]bool)
	for i := range members {
		if members[i].Up {
			up[members[i].Name] = true
		}
	}
	for _, l := range broken {
		if up[l.From.ID] {
			delete(up, l.To.ID)
		}
	}
	return max(0, len(up)-len(members)/2-1)
}
