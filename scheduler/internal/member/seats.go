package member

import (
	"cmp"
	"net/http"
	"slices"
	"time"
)

// Seat is a member's place among the others.
type Seat struct {
	ID       uint64
	Name     string
	URL      string // for clients; empty until the member has started
	Priority int32
	Learner  bool   // it is joining, and has no vote
	Healthy  bool   // false unless it was probed
	Release  string // empty unless it has reported one to a probe

	Zone     string // like Release
	ZoneRank int    // of Zone in replication.leader-zones; lower is better
}

// This file decides who may leave and who should lead.

func findSeat(seats []Seat, id uint64) (Seat, error) {
	i := slices.IndexFunc(seats, func(x Seat) bool { return x.ID == id })
	if i < 0 {
		return Seat{}, refuse(http.StatusNotFound, "member %d: not found", id)
	}
	return seats[i], nil
}

// checkRemoval requires that the healthy voters that remain are a majority of all that remain.
func checkRemoval(seats []Seat, id uint64) error {
	leaving, err := findSeat(seats, id)
	if err != nil || leaving.Learner {
		return err
	}
	voters, down := 0, []string(nil)
	for _, x := range seats {
		if x.ID != id && !x.Learner {
			if voters++; !x.Healthy {
				down = append(down, x.Name)
			}
		}
	}
	switch {
	case voters == 0:
		return refuse(http.StatusConflict, "%s is the last member, and cannot be removed", leaving.Name)
	case voters-len(down) <= voters/2:
		return refuse(http.StatusConflict, "without %s no majority would be left, because these members are down: %v; start or remove them first", leaving.Name, down)
	}
	return nil
}

// successor returns the member to which self hands the leadership: the one with the wanted id,
// or for 0 the healthy voter that is preferred most.
func successor(seats []Seat, self, wanted uint64) (Seat, error) {
	if wanted != 0 {
		x, err := findSeat(seats, wanted)
		if err == nil && (x.Learner || !x.Healthy) {
			err = refuse(http.StatusConflict, "member %s cannot lead: it is down, or still joining", x.Name)
		}
		return x, err
	}
	fit := slices.DeleteFunc(slices.Clone(seats), func(x Seat) bool { return x.ID == self || x.Learner || !x.Healthy })
	if len(fit) == 0 {
		return Seat{}, refuse(http.StatusConflict, "no other member is healthy, so none can take over")
	}
	return slices.MaxFunc(fit, byPreference), nil
}

// byPreference orders members by their priority and then by their zone, the preferred one last. The
// priority comes first because earlier releases know only that, and would hand the leadership back.
func byPreference(a, b Seat) int {
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(b.ZoneRank, a.ZoneRank))
}

// forgiveAfter is the longest wait of a preferred member. Twice that time without a transfer to
// it resets its wait.
const forgiveAfter = 10 * time.Minute

// preference decides when a leader yields to a member that is preferred. That member must have
// been healthy for a while, which doubles with each transfer to it: one that keeps failing does
// not keep taking the leadership.
type preference struct {
	wait    time.Duration        // before the first transfer
	healthy map[uint64]time.Time // since when, in this term
	yielded map[uint64]yield
}

type yield struct {
	at   time.Time
	wait time.Duration // before the next one
}

// outranked reports whether any member has a higher priority than self.
func outranked(seats []Seat, self uint64) bool {
	own, _ := findSeat(seats, self)
	return slices.ContainsFunc(seats, func(x Seat) bool { return x.Priority > own.Priority })
}

// next takes one round of probes, and returns the member that should lead instead of self, or 0.
func (p *preference) next(now time.Time, seats []Seat, self uint64) uint64 {
	best, _ := findSeat(seats, self)
	healthy, waited := make(map[uint64]time.Time), time.Duration(0)
	for _, x := range seats {
		if !x.Healthy || x.Learner {
			continue
		}
		healthy[x.ID] = cmp.Or(p.healthy[x.ID], now)
		wait := p.wait
		if y, ok := p.yielded[x.ID]; ok && now.Sub(y.at) < 2*forgiveAfter {
			wait = y.wait
		}
		if byPreference(x, best) > 0 && now.Sub(healthy[x.ID]) >= wait {
			best, waited = x, wait
		}
	}
	p.healthy = healthy
	if best.ID == self || best.ID == 0 {
		return 0
	}
	p.healthy, p.yielded[best.ID] = nil, yield{now, min(2*waited, forgiveAfter)}
	return best.ID
}
