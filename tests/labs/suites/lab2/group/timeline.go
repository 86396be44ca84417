package group

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

var (
	// ownLine matches a line of the story that begins with the member that it is about.
	ownLine = regexp.MustCompile(`^(at the end, )?(\d+):? (.*)`)

	// culprit matches the member that a broken rule names first.
	culprit = regexp.MustCompile(`(?:member|leader|members \d+ and) (\d+)`)
)

func lane(id any) string { return fmt.Sprint("member ", id) }

// drawLine puts a line of the story on the timeline. Every change of a role or a term has a line.
func (g *Group) drawLine(line string) {
	tl := g.t.Timeline()
	if tl == nil {
		return
	}
	for _, m := range g.Members {
		m.drawState()
	}
	switch own := ownLine.FindStringSubmatch(line); {
	case own == nil:
		tl.Note("", strings.TrimPrefix(line, "--- "))
	case !strings.HasPrefix(own[3], "is now "):
		tl.Note(lane(own[2]), own[1]+own[3])
	default: // the state tells all but the leader
		if _, leader, known := strings.Cut(own[3], " with leader "); known {
			tl.Note(lane(own[2]), "follows "+lane(leader))
		}
	}
}

func (m *Member) drawState() {
	if m.Up() {
		m.g.t.Timeline().State(lane(m.ID), "", m.status.Role.String(), m.status.Term)
	}
}

func (g *Group) drawClock() {
	if tl := g.t.Timeline(); tl != nil {
		tl.Clock(fmt.Sprint("tick ", g.now))
	}
}

func (g *Group) drawSend(msg *eraftpb.Message) {
	if tl := g.t.Timeline(); tl != nil {
		_, label, _ := strings.Cut(Describe(msg), " ")
		g.arrows[msg] = tl.Send(lane(msg.From), lane(msg.To), label)
	}
}

// drawArrival ends the arrow of a message. A message that a step has made gets a new arrow.
func (g *Group) drawArrival(msg *eraftpb.Message) {
	if _, sent := g.arrows[msg]; !sent {
		g.drawSend(msg)
	}
	g.t.Timeline().Arrive(g.arrows[msg])
}

// drawChange lets the copy that Intercept has returned continue the arrow of its message.
func (g *Group) drawChange(msg, passed *eraftpb.Message) {
	if tl := g.t.Timeline(); tl != nil {
		g.arrows[passed] = g.arrows[msg]
		if Describe(passed) != Describe(msg) {
			tl.Note("", "the step changes the next message to "+Describe(passed))
		}
	}
}

func (g *Group) blame(reason string) {
	if named := culprit.FindStringSubmatch(reason); named != nil {
		g.t.Timeline().Blame(lane(named[1]))
	}
}
