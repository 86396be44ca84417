package members

import (
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Faults are the kinds that Group.Disturb knows.
var Faults = []sim.Kind{sim.KillMember, sim.PauseMember, sim.CutMember, sim.Resign, sim.StepClock, sim.LoseAnswers}

// driftPerMille is how far a member's clock may be from the true rate. The election tolerates a
// tenth between two members.
const driftPerMille = 50

// Options configures a Group.
type Options struct {
	Config
	World  *sim.World
	Rand   *rand.Rand
	Tally  *sim.Tally
	Logger *slog.Logger

	// The cluster exists from the beginning, with these stores and regions, and no id above LastID.
	Stores  []*metapb.Store
	Regions []*metapb.Region
	LastID  uint64

	// Send carries a term's command to its store.
	Send func(*Term, *pdpb.RegionHeartbeatResponse)

	// Recorded is called when the metadata store writes the record of a store.
	Recorded func(*cluster.Store)

	// Zones returns the number of zones that some stores are in.
	Zones func(stores []uint64) int
}

// Group is the members of a scheduler and their metadata store.
type Group struct {
	Options
	database *database
	members  []*member
	terms    []*Term // that have not ended, the oldest first
	healed   bool

	timestamps, ids ranges
	newest          uint64        // the largest timestamp that was returned
	served          time.Duration // when a timestamp was last returned
	busy            time.Duration // when an operator last ran
	lateOperators   int           // that have ended since Heal
}

// New starts a Group. The caller must call End.
func New(o Options) *Group {
	g := &Group{Options: o}
	g.database = newDatabase(g)
	g.ids.add(1, o.LastID)
	for i := range o.Members {
		m := &member{group: g, id: 1 + i, clock: sim.DrawClock(o.World, o.Rand)}
		m.clock.SetRate(1000 + driftPerMille*(o.Rand.Int64N(3)-1))
		g.members = append(g.members, m)
		m.start()
	}
	for range 3 {
		(&client{group: g}).pause()
	}
	return g
}

// End releases the coroutines of a run.
func (g *Group) End() {
	for _, m := range g.members {
		m.kill()
	}
}

// Serving returns a term whose member believes that it leads, or nil. It may have been deposed.
func (g *Group) Serving() *Term {
	var serving []*Term
	for _, t := range g.terms {
		if t.Cluster != nil {
			serving = append(serving, t)
		}
	}
	if len(serving) == 0 {
		return nil
	}
	return serving[g.Rand.IntN(len(serving))]
}

// Disturb begins one of Faults. Three of four hit the newest leader, and half of them last about
// as long as a lease.
func (g *Group) Disturb(f sim.Fault) {
	r := g.World.Rand(f.Seed)
	m := g.members[r.IntN(len(g.members))]
	if len(g.terms) > 0 && r.IntN(4) > 0 {
		m = g.terms[len(g.terms)-1].process.member
	}
	if r.IntN(2) == 0 {
		f.For = upTo(r, 3*g.Lease)
	}
	g.World.Sayf("member %d: %v for %v", m.id, f.Kind, f.For)
	lasting := func(count *int) {
		*count++
		g.World.After(f.For, func() {
			*count = max(0, *count-1)
			m.wake()
		})
	}
	switch f.Kind {
	case sim.KillMember:
		m.kill()
		g.World.After(f.For, m.start)
	case sim.PauseMember:
		lasting(&m.pauses)
	case sim.CutMember:
		lasting(&m.cuts)
	case sim.LoseAnswers:
		lasting(&g.database.storms)
	case sim.Resign:
		for _, t := range g.terms {
			if t.process.member == m {
				t.resign()
				m.wake()
			}
		}
	case sim.StepClock:
		limit := []time.Duration{g.Window, 10 * time.Second, time.Hour}[r.IntN(3)]
		m.offset += upTo(r, 2*limit) - limit
		g.Tally.Counts[sim.ClockSteps]++
	}
}

// Heal ends all faults. Clocks stay as they are.
func (g *Group) Heal() {
	g.healed, g.busy = true, g.World.Now()
	for _, m := range g.members {
		m.pauses, m.cuts = 0, 0
		m.start()
		m.wake()
	}
}

// Served returns the true time at which a client last got a timestamp.
func (g *Group) Served() time.Duration { return g.served }

// Busy returns the true time at which an operator last sent a command or ended.
func (g *Group) Busy() time.Duration { return g.busy }

// latency draws the time of a message.
func (g *Group) latency() time.Duration {
	if !g.healed && g.Rand.IntN(50) == 0 {
		return upTo(g.Rand, g.Lease/2)
	}
	return 100*time.Microsecond + upTo(g.Rand, 3*time.Millisecond)
}

func upTo(r *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit) + 1))
}
