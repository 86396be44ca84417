package lab3

import (
	"fmt"
	"regexp"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
)

// observer puts simulated stores on a timeline. It implements sim.Observer.
type observer struct {
	timeline *timeline.Recorder
	up       map[int]bool // by machine
}

// namedMachine matches the lane that a broken invariant names first.
var namedMachine = regexp.MustCompile(`machine \d+`)

func laneOf(machine int) string {
	if machine == 0 {
		return ""
	}
	return fmt.Sprint("machine ", machine)
}

func (o observer) Clock(now time.Duration) { o.timeline.Clock(fmt.Sprintf("%.3f s", now.Seconds())) }

func (o observer) Running(machine int, up bool) {
	if o.up[machine] = up; up {
		o.timeline.Start(laneOf(machine))
	} else {
		o.timeline.Crash(laneOf(machine))
	}
}

func (o observer) Sent(from, to int, data []byte) func() {
	var m raft_serverpb.RaftMessage
	if m.Unmarshal(data) != nil || m.Message == nil || m.RegionId == 0 { // not a message of Raft
		return nil
	}
	arrow := o.timeline.Send(laneOf(from), laneOf(to), fmt.Sprintf("region %d: %s", m.RegionId, raft.DescribeMessage(m.Message)))
	return func() {
		if o.up[to] {
			o.timeline.Arrive(arrow)
		}
	}
}

func (o observer) Role(machine int, region uint64, role string, term uint64) {
	if o.up[machine] { // a store that dies in a step still finishes the step, to no effect
		o.timeline.State(laneOf(machine), fmt.Sprint("region ", region), role, term)
	}
}

func (o observer) Remark(machine int, text string) { o.timeline.Note(laneOf(machine), text) }
