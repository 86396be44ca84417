package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// Preview computes what the staged changes would do. It returns a *Rejected if they are impossible.
func Preview(in Input, r *Record) (*admin.PlanPreview, error) {
	if why := Halted(in.Settings); why != "" {
		return nil, Reject("nothing would move, because %s: change that with flotilla config set", why)
	}
	s := newSimulation(in, drains(r.Staged))
	for _, c := range r.Staged {
		if err := s.apply(c); err != nil {
			return nil, Reject("the change %q is not possible: %v", c, err)
		}
	}
	if err := s.enoughStores(); err != nil {
		return nil, err
	}
	down := func(store *cluster.Store) bool { return store.Health(in.View.Now) != cluster.Up }
	levels := levelsOf(s.draft.Stores, in.Settings.Replication.LocationLabels)
	before, during, after := newTolerance(levels, in.View.Stores, down), newTolerance(levels, s.draft.Stores, down), newTolerance(levels, s.draft.Stores, down)
	for region := range s.settle() {
		voters := region.Placement().Stores
		before.add(voters)
		during.add(voters)
	}
	p := &admin.PlanPreview{Changes: r.Staged, Stores: s.stores(), Unsettled: Unsettled(in, r.Staged), Fingerprint: BasisOf(in, r).Fingerprint()}
	moves, err := s.run(true, during, after)
	if err != nil {
		return nil, err
	}
	s.moveLeaders()
	for i, store := range p.Stores {
		p.Stores[i].After = s.share(store.ID)
	}
	for i, l := range levels {
		p.Tolerance = append(p.Tolerance, admin.Tolerance{Of: l.name(), Before: before.least[i], During: during.least[i], After: after.least[i]})
	}
	p.Pairs = pairs(moves)
	p.Work, p.LimitedBy = Estimate(in.View, in.Settings, slices.Values(moves))
	return p, in.Err()
}

// Halted returns the setting under which no plan moves anything, or "" if there is none.
func Halted(set *settings.Settings) string {
	switch {
	case !set.Schedule.EnableReplicaChecker:
		return "schedule.enable-replica-checker is off"
	case set.Schedule.RegionScheduleLimit == 0:
		return "schedule.region-schedule-limit is 0"
	}
	return ""
}

// apply makes a change in the draft.
func (s *simulation) apply(c admin.PlanChange) error {
	if err := check(s.in.View, c); err != nil {
		return fmt.Errorf("%w; to start again, run flotilla plan clear", err)
	}
	if store := s.draft.Store(Admitted(c)); store != nil {
		if store.Stats == nil || store.Health(s.draft.Now) != cluster.Up {
			return fmt.Errorf("store %d sends no heartbeats; start it, or wait for its first one", store.Meta.Id)
		}
		extpb.Store(store.Meta).SetStaged(false)
	}
	if store := s.draft.Store(Drained(c)); store != nil {
		store.Meta.State, store.Meta.NodeState = metapb.StoreState_Offline, metapb.NodeState_Removing
	}
	if c.Kind == admin.PlanRelabel {
		store := s.draft.Store(c.Store)
		changed, err := store.WithLabels(Labels(c.Labels))
		if err != nil {
			return err
		}
		store.Meta.Labels = changed.Meta.Labels
	}
	s.draft.Replicas = cmp.Or(c.Replicas, s.draft.Replicas)
	return nil
}

// moveLeaders runs the schedulers that will move leaders beside the plan.
func (s *simulation) moveLeaders() {
	set := s.in.Settings
	for _, name := range []string{settings.EvictLeader, settings.GrantLeader, settings.BalanceLeader} {
		if set.Exists(name) && !set.Paused(name, s.in.View.Now) && set.Schedule.LeaderScheduleLimit > 0 {
			s.schedule(name)
		}
	}
}

// stores lists the stores with what they hold before the plan.
func (s *simulation) stores() (list []admin.PlanStore) {
	for _, store := range s.draft.Stores {
		if store.Removed() {
			continue
		}
		x := admin.PlanStore{ID: store.Meta.Id, Capacity: store.Stats.GetCapacity(), Before: s.share(store.Meta.Id), Labels: make(map[string]string)}
		for _, l := range store.Meta.Labels {
			x.Labels[l.Key] = l.Value
		}
		list = append(list, x)
	}
	return list
}

func (s *simulation) share(store uint64) admin.PlanShare {
	t, stats := s.draft.Tally(store), s.draft.Store(store).Stats
	return admin.PlanShare{Regions: t.Regions, Leaders: t.Leaders, Bytes: t.Bytes, DiskUsed: stats.GetCapacity() - min(stats.GetAvailable(), stats.GetCapacity())}
}

// pairs adds up the moves for each pair of stores.
func pairs(moves []Move) []admin.PlanPair {
	list, index := []admin.PlanPair{}, make(map[[2]uint64]int)
	for _, m := range moves {
		for _, pair := range m.Pairs() {
			i, known := index[pair]
			if !known {
				i, index[pair] = len(list), len(list)
				list = append(list, admin.PlanPair{From: pair[0], To: pair[1]})
			}
			list[i].Replicas, list[i].Bytes = list[i].Replicas+1, list[i].Bytes+m.Size
		}
	}
	slices.SortFunc(list, func(a, b admin.PlanPair) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	return list
}
