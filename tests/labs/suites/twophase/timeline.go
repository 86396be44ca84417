package twophase

import (
	"fmt"

	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
)

const storeLane = "store"

// draw returns the run's recorder, with its clock set.
func (s *simulation) draw() *timeline.Recorder {
	if s.timeline != nil {
		s.timeline.Clock(fmt.Sprintf("%.3f s", s.world.Now().Seconds()))
	}
	return s.timeline
}

// drawLocks gives each locked key a stripe in the lane of the store.
func (s *simulation) drawLocks() {
	if s.timeline == nil {
		return
	}
	for _, key := range allKeys {
		state := ""
		if l := s.store.locks[string(key)]; l.Start != 0 {
			state = "held by " + s.name(l.Start)
		}
		s.draw().State(storeLane, "lock of "+string(key), state, 0)
	}
}

// lane returns the lane of a client. Where clients die, a successor takes the same machine.
func (p *process) lane() string {
	if p.Deaths {
		return fmt.Sprint("machine ", p.machine)
	}
	return fmt.Sprint("client ", p.number)
}

func (p *process) drawStart() {
	if p.draw().Start(p.lane()); p.Deaths {
		p.draw().State(p.lane(), "", fmt.Sprint("client ", p.number), 0)
	}
}

func (p *process) drawRequest(q *Request) (arrow timeline.Arrow) {
	if p.timeline != nil {
		arrow = p.draw().Send(p.lane(), storeLane, p.describe(q))
	}
	return arrow
}

func (p *process) drawResponse(a *Response) (arrow timeline.Arrow) {
	if p.timeline != nil {
		arrow = p.draw().Send(storeLane, p.lane(), p.describeAnswer(a))
	}
	return arrow
}
