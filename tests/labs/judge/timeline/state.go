package timeline

import "maps"

// stripe is the place of one group within a lane.
type stripe struct{ lane, group string }

// standing is what a stripe shows. The zero value is nothing.
type standing struct {
	role string
	term uint64
}

// state is what lasts from one event to the next.
type state struct {
	stripes map[stripe]standing
	down    map[string]bool // by lane
}

func newState() state { return state{map[stripe]standing{}, map[string]bool{}} }

func (s state) clone() state { return state{maps.Clone(s.stripes), maps.Clone(s.down)} }

// apply follows an event, and reports whether it tells anything new.
func (s state) apply(e event) bool {
	switch e.Kind {
	case changed:
		at, now := stripe{e.Lane, e.Group}, standing{e.Text, e.Term}
		before, exists := s.stripes[at]
		if now.role == "" {
			delete(s.stripes, at)
			return exists
		}
		s.stripes[at] = now
		return now != before
	case crashed:
		maps.DeleteFunc(s.stripes, func(at stripe, _ standing) bool { return at.lane == e.Lane })
		s.down[e.Lane] = true
	case started:
		delete(s.down, e.Lane)
	case cleared:
		clear(s.stripes)
		clear(s.down)
	}
	return true
}
