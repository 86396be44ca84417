package plan

import (
	"iter"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/schedulers"
)

const (
	// maxRepairs is more than the operators that any region needs: one for each of 15 replicas that
	// goes, comes or finds a better location.
	maxRepairs = 64

	// idleRounds is after how many rounds without a proposal a scheduler counts as content. It samples
	// other regions in each.
	idleRounds = 3

	// roundTime is longer than any time for which a scheduler passes over a store or a new region.
	roundTime = time.Hour
)

// A simulation runs the checker and the schedulers on a draft of the cluster. As in the coordinator,
// they see the operators of a round in a forecast. Each operator takes effect when its round ends.
type simulation struct {
	in    Input
	draft *cluster.Draft
	plan  placement.Plan
	kept  schedulers.Moves // the replicas that balancing must not move

	forecast *placement.Forecast
	round    []*cluster.Region // the regions that the forecast expects elsewhere

	moved  []uint64                   // the regions whose replicas have changed
	first  map[uint64]*cluster.Region // those regions as they were before
	lastID uint64
}

// unlimited is the room of a simulation. Limits decide when a replica moves, and not where.
type unlimited struct{}

func (unlimited) NoAdd(uint64) string    { return "" }
func (unlimited) NoRemove(uint64) string { return "" }

// newSimulation returns a simulation whose stores are copies without passing conditions, such as a
// slow disk or a restart. It may change them.
func newSimulation(in Input, drains map[uint64]uint64) *simulation {
	s := &simulation{in: in, draft: cluster.NewDraft(in.View), plan: placement.Plan{Drains: drains}, first: make(map[uint64]*cluster.Region), lastID: 1 << 62}
	s.draft.Stores = nil
	for _, store := range in.View.Stores {
		meta := *store.Meta
		own := &cluster.Store{Meta: &meta, Seen: store.Seen}
		if store.Stats != nil {
			stats := *store.Stats
			stats.IsBusy, stats.IsStopping, stats.SlowScore, own.Stats = false, false, 0, &stats
			extpb.Unshare(extpb.StoreStats(&stats)).AddWeakness(0)
		}
		if store.Health(in.View.Now) == cluster.Up {
			own.Seen = own.Seen.AddDate(100, 0, 0) // it stays up while the rounds pass
		}
		s.draft.Stores = append(s.draft.Stores, own)
	}
	return s
}

// settle gives the draft the regions as they will be without the plan: running operators have
// ended, and each region has a leader and only voters, which have caught up. It yields them.
func (s *simulation) settle() iter.Seq[*cluster.Region] {
	return func(yield func(*cluster.Region) bool) {
		for r := range s.in.View.Regions() {
			to, going := s.in.Going[r.ID()]
			passing := r.Leader == nil || len(r.PendingPeers)+len(r.DownPeers) > 0 ||
				slices.ContainsFunc(r.Meta.Peers, func(p *metapb.Peer) bool { return p.Role != metapb.PeerRole_Voter })
			if !going && passing {
				to = cluster.Placement{Stores: operator.GoalOf(r).Voters, Leader: r.Leader.GetStoreId()}
			}
			if (going || passing) && len(to.Stores) > 0 {
				r = s.put(r, to)
			}
			if !yield(r) {
				return
			}
		}
	}
}

// adopt takes over a move that an earlier leader began, so that its copy is not made again. Its
// learners become voters in the draft, and the checker finds the replicas that they replace.
func (s *simulation) adopt(r *cluster.Region) {
	actual := s.in.View.Region(r.ID())
	if _, going := s.in.Going[r.ID()]; going || len(actual.Meta.Peers) == len(r.Meta.Peers) {
		return
	}
	to := r.Placement()
	for _, learner := range actual.Meta.Peers {
		older := slices.ContainsFunc(r.Meta.Peers, func(p *metapb.Peer) bool { return p.Id >= learner.Id }) // such as a voter on its way out
		if !older && s.draft.Health(learner.StoreId) == cluster.Up {
			to.Stores = append(to.Stores, learner.StoreId)
		}
	}
	s.move(r, to)
}

// keep stops balancing from moving the replicas that a region has received since a plan's commit. A
// split creates replicas too. Their ids follow that of their region, and they count only on the
// stores that the plan has admitted.
func (s *simulation) keep(r *cluster.Region, mark uint64, admitted map[uint64]bool) {
	const mostPeers = 16
	young := func(p *metapb.Peer) bool { return p.Id > mark && (p.Id-r.ID() > mostPeers || admitted[p.StoreId]) }
	if slices.ContainsFunc(r.Meta.Peers, young) {
		before := &cluster.Region{Meta: &metapb.Region{Id: r.ID(), Peers: slices.DeleteFunc(slices.Clone(r.Meta.Peers), young)}}
		s.kept.Repair(before, r.Placement(), s.draft.Now)
	}
}

// put gives a region of the draft another place, and returns its new state.
func (s *simulation) put(r *cluster.Region, to cluster.Placement) *cluster.Region {
	epoch := &metapb.RegionEpoch{Version: r.Meta.RegionEpoch.Version, ConfVer: r.Meta.RegionEpoch.ConfVer + 1}
	next := &cluster.Region{
		Meta: &metapb.Region{Id: r.ID(), StartKey: r.Meta.StartKey, EndKey: r.Meta.EndKey, RegionEpoch: epoch},
		Term: r.Term, ApproximateSize: r.ApproximateSize, ApproximateKeys: r.ApproximateKeys, Seen: r.Seen, Cut: r.Cut,
	}
	for _, store := range to.Stores {
		p := &metapb.Peer{Id: r.Peer(store).GetId(), StoreId: store}
		if p.Id == 0 {
			p.Id, _ = s.newID()
		}
		if next.Meta.Peers = append(next.Meta.Peers, p); next.Leader == nil || store == to.Leader {
			next.Leader = p
		}
	}
	if err := s.draft.Put(next); err != nil {
		panic("plan: the draft rejects the successor of a region: " + err.Error())
	}
	return next
}

func (s *simulation) newID() (uint64, error) {
	s.lastID++
	return s.lastID, nil
}

// move is put for a change that the plan causes. The disks of the stores follow it.
func (s *simulation) move(r *cluster.Region, to cluster.Placement) {
	remove, add := difference(r.Placement().Stores, to.Stores)
	if len(remove)+len(add) > 0 && s.first[r.ID()] == nil {
		s.moved, s.first[r.ID()] = append(s.moved, r.ID()), r
	}
	for _, id := range remove {
		if store := s.draft.Store(id); store != nil && store.Stats != nil {
			store.Stats.Available = min(store.Stats.Available+r.ApproximateSize, store.Stats.Capacity)
			store.Stats.UsedSize -= min(store.Stats.UsedSize, r.ApproximateSize)
		}
	}
	for _, id := range add {
		if stats := s.draft.Store(id).Stats; stats != nil {
			stats.Available -= min(stats.Available, r.ApproximateSize)
			stats.UsedSize += r.ApproximateSize
		}
	}
	s.put(r, to)
}

func (s *simulation) beginRound() {
	s.forecast = placement.NewForecast(&s.draft.View, s.in.Settings, unlimited{})
	s.forecast.Plan = s.plan
}

func (s *simulation) expect(r *cluster.Region, to cluster.Placement) {
	s.forecast.Expect(r, to)
	s.round = append(s.round, r)
}

// endRound lets the operators of a round take effect, and returns the regions that they have changed.
func (s *simulation) endRound() (changed []*cluster.Region) {
	for _, r := range s.round {
		s.move(r, s.forecast.Placed(r))
		changed = append(changed, s.draft.Region(r.ID()))
	}
	s.round = nil
	return changed
}

// repair runs the checker until it is content with every region.
func (s *simulation) repair() {
	regions := s.draft.Regions()
	for range maxRepairs {
		s.beginRound()
		for r := range regions {
			if s.in.Err() != nil {
				return
			}
			// A region for which the checker fails keeps its fault, and unfinished reports it.
			if o, _ := checker.Check(s.forecast, r, s.newID, nil); o != nil {
				s.expect(r, o.Outcome(r))
			}
		}
		changed := s.endRound()
		if len(changed) == 0 {
			return
		}
		regions = slices.Values(changed)
	}
}

// schedule runs the scheduler with a name until it is content. It sees no traffic, because that will
// have changed by the time of a move.
func (s *simulation) schedule(name string) {
	all := schedulers.All()
	scheduler := all[slices.IndexFunc(all, func(s schedulers.Scheduler) bool { return s.Name() == name })]
	// Every proposal narrows a gap, so this limit only guards against a mistake in a scheduler.
	proposals := 4 * s.draft.Total().Regions * s.draft.Replicas
	for idle := 0; idle < idleRounds && s.in.Err() == nil; idle++ {
		s.draft.Now = s.draft.Now.Add(roundTime)
		s.beginRound()
		state := &schedulers.State{Forecast: s.forecast, Loads: new(load.Loads), Moves: &s.kept}
		for misses := 0; misses < schedulers.Sweep(len(s.draft.Stores)) && proposals > 0 && s.in.Err() == nil; {
			if p := scheduler.Propose(state, nil); p != nil {
				s.expect(p.Region, p.Goal.Placement(p.Region))
				proposals--
			} else {
				misses++
			}
		}
		if len(s.endRound()) > 0 {
			idle = -1
		}
	}
	s.draft.Now = s.in.View.Now
}

// moves returns the difference between the first and the last place of each region.
func (s *simulation) moves() (moves []Move) {
	for _, id := range s.moved {
		r := s.first[id]
		m := Move{Region: r.Meta, Size: int64(r.ApproximateSize), Sender: r.Leader.StoreId}
		if r.ApproximateSize == 0 { // it has just been split
			m.Size = s.forecast.Weight(r) - placement.ReplicaCost
		}
		m.Voters = r.Placement().Stores
		if m.Remove, m.Add = difference(m.Voters, s.draft.Region(r.ID()).Placement().Stores); len(m.Remove)+len(m.Add) > 0 {
			m.pair(s.forecast)
			moves = append(moves, m)
		}
	}
	return moves
}
