package canstop

import (
	"fmt"
	"slices"
)

// group is a Raft group. Its voters are identified by the ids of their processes.
type group struct {
	sets    [][]uint64 // of voters; each needs a majority
	name    func(id uint64) string
	problem func(id uint64) string // empty if the voter works
	reaches func(from, to uint64) bool
}

// without reports whether the group has a majority without one voter, and lists the obstacles if not.
func (g *group) without(stopped uint64) (ok bool, obstacles []string) {
	var working []uint64
	for _, id := range union(g.sets...) {
		if id == stopped {
			continue
		}
		if problem := g.problem(id); problem != "" {
			obstacles = append(obstacles, g.name(id)+" "+problem)
		} else {
			working = append(working, id)
		}
	}
	if g.connectedMajority(working) {
		return true, nil
	}

	if from, to, found := g.brokenLink(working); found {
		obstacles = append(obstacles, fmt.Sprintf("%s has no contact with %s", g.name(from), g.name(to)))
	}
	return false, obstacles
}

// connectedMajority reports whether some of the voters all reach each other, and are a majority of
// every set. One voter that reaches a majority would not be enough: its log may be the shortest when
// the leader stops, and then it cannot be elected.
func (g *group) connectedMajority(voters []uint64) bool {
	for _, set := range g.sets {
		if !majority(set, func(id uint64) bool { return slices.Contains(voters, id) }) {
			return false
		}
	}

	from, to, found := g.brokenLink(voters)
	return !found || g.connectedMajority(except(voters, from)) || g.connectedMajority(except(voters, to))
}

func (g *group) brokenLink(voters []uint64) (from, to uint64, found bool) {
	for _, from := range voters {
		for _, to := range voters {
			if from != to && !g.reaches(from, to) {
				return from, to, true
			}
		}
	}
	return 0, 0, false
}

func majority(set []uint64, counts func(id uint64) bool) bool {
	n := 0
	for _, id := range set {
		if counts(id) {
			n++
		}
	}
	return 2*n > len(set)
}

func union(sets ...[]uint64) []uint64 {
	all := slices.Concat(sets...)
	slices.Sort(all)
	return slices.Compact(all)
}

func except(set []uint64, id uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(set), func(other uint64) bool { return other == id })
}
