package stores

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore/region"
	model "github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/members"
)

// ScheduledFaults are the faults of Scheduled. Those of the members are listed twice, so that
// they come about as often as those of the stores.
var ScheduledFaults = slices.Concat(Faults, members.Faults, members.Faults)

// Scheduled is the tenant in which the product's scheduler decides (see package members). The
// stores, their clients and their invariants are those of Run. The stores have labels; some join
// late, and one may die permanently. An administrator drains and keeps stores, changes settings and
// requests operators.
//
// No store may be removed while it has a voter, no empty replica may be promoted, and the
// administrator's acknowledged changes must last. At the end, within a bounded time, the scheduler
// must stop creating operators. Its model must then equal the stores' regions, which must be fully
// replicated, isolated as far as the labels allow, and balanced. Drained stores must be removed.
func Scheduled(run sim.Run) sim.Report {
	w := sim.NewWorld(run.Seed, run.Line)
	o := drawAll(w)
	o.drawScheduled(w.Rand(forScheduled))
	return play(run, w, o)
}

// EnoughScheduled reports whether a run counts as one: besides what every tenant needs, the
// scheduler's leader must have changed.
func EnoughScheduled(t *sim.Tally) bool { return t.Enough() && t.Counts[sim.Terms] >= 2 }

// scheduledOptions is the part of options that only Scheduled has.
type scheduledOptions struct {
	members  members.Config
	zones    int           // machines are dealt to them in turn
	founders int           // the first machines; the others join late
	doomed   []int         // machines that may be drained; three others always remain
	dies     int           // one of them that dies permanently, or 0
	adminGap time.Duration // between two requests of the administrator, on average
}

func (o *options) drawScheduled(r *rand.Rand) {
	o.machines, o.replicas, o.regions, o.apart = 4+r.IntN(3), 3, 4+r.IntN(14), r.IntN(2) == 0
	o.clients, o.think, o.checkGap = 2, 2*o.think, 4*o.checkGap // the scheduler's waits take minutes
	o.damaged, o.sickGap = r.IntN(4) == 0, 0                    // mayFallIll must know every command in advance
	o.config.HibernateAfter = quantity.Duration(1+r.IntN(30)) * 100 * quantity.Millisecond
	o.config.DownPeerAfter = 10 * quantity.Second
	s := &scheduledOptions{
		members: members.Draw(r), zones: 1 + r.IntN(4), founders: 3 + r.IntN(o.machines-2),
		adminGap: time.Duration(300+r.IntN(4000)) * time.Millisecond,
	}
	for _, i := range r.Perm(o.machines)[:1+r.IntN(o.machines-3)] {
		s.doomed = append(s.doomed, 1+i)
	}
	if r.IntN(3) == 0 {
		s.dies = s.doomed[0]
	}
	o.scheduled = s
}

// scheduled joins the stores of a run to the product's scheduler.
type scheduled struct {
	*scheduledOptions
	cluster *cluster
	world   *sim.World
	rand    *rand.Rand
	group   *members.Group
	admin   *administrator
	removed map[uint64]bool // stores that the metadata has recorded as removed
}

func newScheduled(c *cluster, length time.Duration) *scheduled {
	w := c.World
	s := &scheduled{scheduledOptions: c.options.scheduled, cluster: c, world: w, rand: w.Rand(forScheduled, 1), removed: map[uint64]bool{}}
	var founders []*metapb.Store
	for _, m := range c.Machines {
		if m.ID <= s.founders {
			founders = append(founders, s.descriptor(m.ID))
			continue
		}
		m.Absent = true
		w.After(s.upTo(length), func() {
			m.Absent = m.ID == s.dies
			m.Start()
		})
	}
	if s.dies != 0 {
		w.After(s.upTo(length), func() {
			c.Machine(s.dies).Absent = true
			c.Machine(s.dies).TurnOff()
		})
	}
	s.group = members.New(members.Options{
		Config: s.members, World: w, Rand: w.Rand(forScheduled, 2), Tally: &c.tally,
		Logger: cmp.Or(c.logger(), slog.New(slog.DiscardHandler)),
		Stores: founders, Regions: c.initial, LastID: firstID, Send: s.instruct, Recorded: s.onRecorded, Zones: s.zonesOf,
	})
	s.admin = newAdministrator(s)
	return s
}

// descriptor returns the registration of a machine's store.
func (s *scheduled) descriptor(machine int) *metapb.Store {
	return &metapb.Store{
		Id: uint64(machine), Address: fmt.Sprint("machine", machine), Version: "8.1.0", NodeState: metapb.NodeState_Serving,
		Labels: []*metapb.StoreLabel{{Key: "zone", Value: fmt.Sprint("z", machine%s.zones)}, {Key: "host", Value: fmt.Sprint("h", machine)}},
	}
}

func (s *scheduled) zonesOf(stores []uint64) int {
	var zones uint64
	for _, store := range stores {
		zones |= 1 << (store % uint64(s.zones))
	}
	return bits.OnesCount64(zones)
}

// onRecorded requires that no region counts on a store when it is removed. A removal whose answer
// was lost has been shown to nobody, and may be overwritten.
func (s *scheduled) onRecorded(record *model.Store) {
	store := record.Meta.Id
	if s.removed[store] = record.Removed(); !record.Removed() {
		return
	}
	s.cluster.tally.Counts[sim.RemovedStores]++
	j := s.cluster.judge
	for _, id := range slices.Sorted(maps.Keys(j.shapes)) {
		r := j.shapes[id][len(j.shapes[id])-1]
		if p := region.PeerOn(r, store); p != nil && p.Role != metapb.PeerRole_Learner && !j.merged[id] {
			s.world.Fail("store %d is removed, and has a voter of %v", store, r)
		}
	}
}

func (s *scheduled) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.rand.Int64N(int64(limit)))
}
