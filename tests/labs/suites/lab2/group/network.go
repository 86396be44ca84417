package group

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// Faults are the random misbehaviour of network and disks. The zero value is none.
type Faults struct {
	Loss, Repeat float64 // the share of messages that are lost, and that arrive twice
	Delay        int     // messages take up to that many ticks, a few of them ten times as long

	// Disk makes a sync, and the applying of entries, take up to that many ticks. A member then
	// also lets several calls share a Ready.
	Disk int
}

// maxEvents is far more than a correct group does between two ticks.
const maxEvents = 20000

// after schedules f, up to maxTicks from now.
func (g *Group) after(maxTicks int, f func()) {
	if maxTicks > 0 {
		if at := g.now + g.t.Rand().IntN(maxTicks+1); at > g.now {
			g.later[at] = append(g.later[at], f)
			return
		}
	}
	g.due = append(g.due, f)
}

// run does all that is due; with Faults, in a random order.
func (g *Group) run() {
	for events := 0; len(g.due) > 0; events++ {
		if events == maxEvents {
			g.Failf("the members have exchanged thousands of messages without a tick, and do not stop: some response causes the same request again")
		}
		if g.Faults != (Faults{}) {
			i := g.t.Rand().IntN(len(g.due))
			g.due[0], g.due[i] = g.due[i], g.due[0]
		}
		f := g.due[0]
		g.due = g.due[1:]
		f()
	}
}

// Cut leaves these members connected with each other only. It replaces the last cut.
func (g *Group) Cut(members ...*Member) {
	g.Logf("--- members %v are cut off from the others", members)
	clear(g.side)
	for _, m := range members {
		g.side[m.ID] = 1
	}
}

// Heal ends the cut and removes Intercept.
func (g *Group) Heal() {
	g.Logf("--- the network is whole")
	clear(g.side)
	g.Intercept = nil
}

// Inject delivers a message now, whatever the state of the network.
func (g *Group) Inject(msg *eraftpb.Message) {
	if to := g.Member(msg.To); to.Up() {
		to.receive(msg)
		g.run()
	}
}

// send takes a message that leaves a member.
func (g *Group) send(from *Member, msg *eraftpb.Message) {
	g.drawSend(msg)
	from.checkPromise(msg)
	if g.options.Solo {
		g.tell(Describe(msg))
		g.drawArrival(msg)
		from.sent = append(from.sent, msg)
		return
	}
	copies, delay := 1, g.Faults.Delay
	if g.chance(g.Faults.Repeat) {
		copies++
	}
	if delay > 0 && g.chance(0.05) {
		delay *= 10
	}
	for i := range copies {
		run := from.run
		g.after(delay, func() {
			arrived := g.arrive(msg)
			if msg.MsgType == eraftpb.MessageType_MsgSnapshot && i == 0 && !g.ManualReports && from.run == run {
				from.soon(g.Faults.Delay, func() { from.reportSnapshot(msg.To, arrived) })
			}
		})
	}
}

// arrive delivers a message or loses it, and reports whether it was delivered.
func (g *Group) arrive(msg *eraftpb.Message) bool {
	to := g.Member(msg.To)
	if g.options.ElectionsOnly && replicates(msg, to) {
		return false
	}
	passed := msg
	if !to.Up() || g.side[msg.From] != g.side[msg.To] || g.chance(g.Faults.Loss) {
		passed = nil
	} else if g.Intercept != nil {
		passed = g.Intercept(msg)
	}
	if passed == nil {
		g.tell(Describe(msg) + ": LOST")
		return false
	}
	g.drawChange(msg, passed)
	to.receive(passed)
	return true
}

// replicates reports whether a message would start or continue log replication.
func replicates(msg *eraftpb.Message, to *Member) bool {
	switch msg.MsgType {
	case eraftpb.MessageType_MsgAppend:
		return true
	case eraftpb.MessageType_MsgAppendResponse, eraftpb.MessageType_MsgHeartbeatResponse:
		return !to.Up() || msg.Term <= to.status.Term
	}
	return false
}

// Shortened returns an append without its entries after index, as a leader with a smaller limit
// on messages would have sent it. It returns any other message unchanged.
func Shortened(msg *eraftpb.Message, index uint64) *eraftpb.Message {
	short := *msg
	short.Entries = slices.DeleteFunc(slices.Clone(msg.Entries), func(e *eraftpb.Entry) bool { return e.Index > index })
	return &short
}
