package timeline

import (
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

// Recorder takes the events of one run. A lane is the name of a node, such as "store 1", and
// exists from its first mention. All methods are safe for concurrent use, and do nothing on nil.
type Recorder struct {
	mark     string
	messages atomic.Uint64

	mu    sync.Mutex
	out   io.Writer
	clock string
}

// Arrow is a message that was sent. The zero value is none.
type Arrow struct{ sent *event }

// NewRecorder begins a run. Each line that it writes to out begins with mark.
func NewRecorder(out io.Writer, mark string) *Recorder {
	r := &Recorder{out: out, mark: mark}
	r.write(event{Kind: began})
	return r
}

// Clock sets the time of the events that follow, such as "tick 12".
func (r *Recorder) Clock(text string) { r.write(event{Kind: clocked, Text: text}) }

// State sets the role, such as "leader", and the term of a stripe within a lane. The group names
// the stripe, such as "region 2", and is empty if the lane has only one. An empty role ends the
// stripe. A call that changes nothing draws nothing.
func (r *Recorder) State(lane, group, role string, term uint64) {
	r.write(event{Kind: changed, Lane: lane, Group: group, Text: role, Term: term})
}

// Send records that a message leaves. It is drawn as lost unless it arrives.
func (r *Recorder) Send(from, to, label string) Arrow {
	if r == nil {
		return Arrow{}
	}
	e := event{Kind: sent, Lane: from, To: to, Text: label, ID: r.messages.Add(1)}
	r.write(e)
	return Arrow{&e}
}

// Arrive records that a message arrives, which it may do more than once.
func (r *Recorder) Arrive(a Arrow) {
	if a.sent != nil {
		e := *a.sent
		e.Kind = arrived
		r.write(e)
	}
}

// Crash records that a node stops. That ends all stripes of its lane.
func (r *Recorder) Crash(lane string) { r.write(event{Kind: crashed, Lane: lane}) }

// Start records that a node starts, for the first time or after a crash.
func (r *Recorder) Start(lane string) { r.write(event{Kind: started, Lane: lane}) }

// Note records anything else that happens on a lane, or on all lanes if lane is empty.
func (r *Recorder) Note(lane, text string) { r.write(event{Kind: noted, Lane: lane, Text: text}) }

// Blame names the lane on which a broken rule is marked. The last call before the run fails counts.
func (r *Recorder) Blame(lane string) { r.write(event{Kind: blamed, Lane: lane}) }

// Clear ends all stripes and crashes, for a run that goes on with new nodes.
func (r *Recorder) Clear() { r.write(event{Kind: cleared}) }

// Tell records a line of the story, which is shown if the run has no lanes. The judge calls it.
func (r *Recorder) Tell(line string) { r.write(event{Kind: told, Text: line}) }

// Fail records the moment at which the run fails. The judge calls it.
func (r *Recorder) Fail() { r.write(event{Kind: failed}) }

// End ends the run. Later calls record nothing. The judge calls it.
func (r *Recorder) End() { r.write(event{Kind: ended}) }

func (r *Recorder) write(e event) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.Kind == clocked {
		if e.Text == r.clock {
			return
		}
		r.clock = e.Text
	}
	e.Text = shorten(e.Text)
	data, _ := json.Marshal(e) // strings and numbers cannot fail
	fmt.Fprintf(r.out, "%s%s\n", r.mark, data)
	if e.Kind == ended {
		r.out = io.Discard
	}
}
