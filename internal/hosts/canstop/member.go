package canstop

import (
	"slices"
	"strings"
)

// MemberSurvey is what a scheduler has found out about itself. Ids are strings in JSON, because
// some programs round such large numbers.
type MemberSurvey struct {
	ID       uint64   `json:"member_id,string"`
	CaughtUp bool     `json:"caught_up"` // it has completed a linearizable read
	Reached  []string `json:"reached"`   // the names of other members
}

// Member is a scheduler that votes.
type Member struct {
	MemberSurvey

	Name    string
	Problem string // why there is no survey, as in "does not respond"
}

// CheckMember decides whether the scheduler with an id can stop.
func CheckMember(id uint64, voters []Member) Verdict {
	var ids []uint64
	byID := make(map[uint64]Member)
	for _, m := range voters {
		ids = append(ids, m.ID)
		byID[m.ID] = m
	}

	switch {
	case !slices.Contains(ids, id):
		return Verdict{CanStop: true}
	case len(voters) < minVoters:
		return Verdict{
			Reason:    "with fewer than 3 schedulers, a majority needs every one",
			Advice:    "add schedulers with flotilla scheduler --join, or stop it anyway, and let transactions and new clients wait until it is back",
			Permanent: true,
		}
	}

	g := group{
		sets: [][]uint64{ids},
		name: func(id uint64) string { return "member " + byID[id].Name },
		problem: func(id uint64) string {
			if m := byID[id]; m.Problem != "" || m.CaughtUp {
				return m.Problem
			}
			return "has not caught up with the leader"
		},
		reaches: func(from, to uint64) bool { return slices.Contains(byID[from].Reached, byID[to].Name) },
	}
	if ok, obstacles := g.without(id); !ok {
		return Verdict{Reason: "the schedulers would have no majority: " + strings.Join(obstacles, ", ")}
	}
	return Verdict{CanStop: true}
}
