package plan

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// maxTried is how many moves of a lane are tried before the next lane gets its turn.
const maxTried = 8

// A Queue holds the moves that have not begun. A nil Queue is empty. It is not safe for concurrent use.
//
// Moves with the same receiving stores form a lane, so that a store at its limit holds up no other.
// Lanes with more receivers come first: they need room on several stores at once, and would
// otherwise be left to the end.
type Queue struct {
	classes  []*class // by falling rank
	moves    int
	replicas int // for which the moves were computed
}

// A class has the lanes of one rank, which take turns.
type class struct {
	rank  int
	lanes []*lane
	next  int
}

type lane struct {
	moves    []Move
	waitsFor string // as of its last turn
}

// NewQueue returns a queue of moves.
func NewQueue(v *cluster.View, moves []Move) *Queue {
	q, lanes := &Queue{moves: len(moves), replicas: v.Replicas}, make(map[string]*lane)
	for _, m := range moves {
		rank := len(m.Add)
		if r := v.Region(m.Region.Id); r != nil && slices.ContainsFunc(m.Add, func(id uint64) bool { return r.Peer(id) != nil }) {
			rank = 1 << 10 // its copy has begun, and the checker is about to remove the learner
		}
		name := fmt.Sprint(rank, slices.Sorted(slices.Values(m.Add)))
		if len(m.Add) == 0 {
			name += fmt.Sprint(m.Remove[0])
		}
		if lanes[name] == nil {
			at, found := slices.BinarySearchFunc(q.classes, rank, func(c *class, rank int) int { return cmp.Compare(rank, c.rank) })
			if !found {
				q.classes = slices.Insert(q.classes, at, &class{rank: rank})
			}
			lanes[name] = new(lane)
			q.classes[at].lanes = append(q.classes[at].lanes, lanes[name])
		}
		lanes[name].moves = append(lanes[name].moves, m)
	}
	return q
}

// Len returns the number of moves.
func (q *Queue) Len() int {
	if q == nil {
		return 0
	}
	return q.moves
}

// All yields the moves, each with what its lane waited for at its last turn.
func (q *Queue) All() iter.Seq2[Move, string] {
	return func(yield func(Move, string) bool) {
		if q == nil {
			return
		}
		for _, c := range q.classes {
			for _, l := range c.lanes {
				for _, m := range l.moves {
					if !yield(m, l.waitsFor) {
						return
					}
				}
			}
		}
	}
}

// Begin calls begin for up to most moves that are possible now. begin must count the move's operator
// in f, or return an error.
func (q *Queue) Begin(f *placement.Forecast, most int, begin func(Move, *cluster.Region) error) {
	if q == nil || q.replicas != f.Replicas { // an administrator who raises the number wants no more deletions
		return
	}
	for _, c := range q.classes {
		for idle := 0; most > 0 && idle < len(c.lanes); idle++ {
			l := c.lanes[c.next%len(c.lanes)]
			c.next = (c.next + 1) % len(c.lanes)
			had := len(l.moves)
			if l.turn(f, begin) {
				most, idle = most-1, -1
			}
			q.moves += len(l.moves) - had
		}
	}
}

// turn begins one move of the lane if it can, and reports whether it did.
func (l *lane) turn(f *placement.Forecast, begin func(Move, *cluster.Region) error) bool {
	for tried := 0; tried < min(maxTried, len(l.moves)); {
		m := l.moves[0]
		if l.waitsFor = receiversWait(f, m); l.waitsFor != "" {
			return false
		}
		l.moves = l.moves[1:]
		r := f.Region(m.Region.Id)
		if r == nil || r.Meta.RegionEpoch.Version != m.Region.RegionEpoch.Version {
			l.moves = append(l.moves, m.parts(f.View)...)
			continue
		}
		if l.waitsFor = regionWaits(f, r, m); l.waitsFor == "" {
			// A repair or a user may have changed the region. The next computation takes care of it.
			if remove, add := difference(m.Voters, operator.GoalOf(r).Voters); len(remove)+len(add) > 0 {
				continue
			}
			err := begin(m, r)
			if err == nil {
				return true
			}
			l.waitsFor = fmt.Sprintf("region %d cannot move now: %v", r.ID(), err)
		}
		l.moves, tried = append(l.moves, m), tried+1
	}
	return false
}

// parts returns the move for each region that now has some of its keys.
func (m *Move) parts(v *cluster.View) (parts []Move) {
	regions := v.Scan(m.Region.StartKey, m.Region.EndKey, 0)
	for _, r := range regions {
		part := *m
		part.Region, part.Size = r.Meta, cmp.Or(int64(r.ApproximateSize), m.Size/int64(len(regions)))
		parts = append(parts, part)
	}
	return parts
}

// receiversWait returns why a store cannot receive any replica now, or "" if all of a move's can.
func receiversWait(f *placement.Forecast, m Move) string {
	for _, id := range m.Add {
		if why := cmp.Or(f.Unavailable(f.Store(id)), f.Room.NoAdd(id)); why != "" {
			return fmt.Sprintf("store %d %s", id, why)
		}
	}
	return ""
}

// regionWaits returns why a region cannot make its move now, or "" if it can.
func regionWaits(f *placement.Forecast, r *cluster.Region, m Move) string {
	switch {
	case f.Held(r.ID()) || r.Joint():
		return fmt.Sprintf("region %d has another operator", r.ID())
	case r.Leader == nil:
		return fmt.Sprintf("region %d has no leader that has reported", r.ID())
	}
	unsound := func(store uint64) bool {
		p, s := r.Peer(store), f.Store(store)
		return s == nil || !s.Answers(f.Now) || f.CutOff(r, store) || r.DownFor(p) > 0 || r.Pending(p) || f.Damaged(p)
	}
	if len(m.Remove) > len(m.Add) && slices.ContainsFunc(m.Remove, func(id uint64) bool { return !unsound(id) }) {
		staying, _ := difference(m.Voters, m.Remove)
		if at := slices.IndexFunc(staying, unsound); at >= 0 {
			return fmt.Sprintf("region %d keeps its replicas while the one on store %d is down or behind", r.ID(), staying[at])
		}
	}
	for _, id := range m.Remove {
		if why := f.Room.NoRemove(id); why != "" {
			return fmt.Sprintf("store %d %s", id, why)
		}
	}
	for _, id := range m.Add {
		if err := f.Fit(r, id); err != nil && r.Peer(id) == nil {
			return err.Error()
		}
	}
	return ""
}
