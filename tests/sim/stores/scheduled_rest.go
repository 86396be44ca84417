package stores

import (
	"slices"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/tests/sim/members"
)

const (
	// scheduledRestLimit covers the time-outs of operators that faults have left stuck.
	scheduledRestLimit = 20 * time.Minute

	// stillFor is how long no operator may run before the scheduler counts as at rest.
	stillFor = 30 * time.Second
)

// settled returns what is missing until the scheduler is at rest.
func (s *scheduled) settled() error {
	t, now := s.group.Serving(), s.world.Now()
	switch {
	case t == nil || !t.Valid() || now-s.group.Served() > stillFor:
		return errors.New("no member serves timestamps")
	case len(t.Coordinator.Running()) > 0:
		return errors.Errorf("operators run: %+v", t.Coordinator.Running())
	case now-s.group.Busy() < stillFor:
		ended := t.Coordinator.Ended()
		return errors.Errorf("operators keep coming: %+v", ended[max(0, len(ended)-4):])
	}
	if k := s.admin.inTheWay(); k != nil {
		return errors.Errorf("%s is not turned off", k.name)
	}
	s.admin.requireKept(t)
	if err := s.modelIsTrue(t); err != nil {
		return err
	}
	for _, store := range t.Cluster.Stores() {
		switch id := store.Meta.Id; {
		case store.Leaving():
			return errors.Errorf("store %d is still leaving", id)
		case s.removed[id] != store.Removed():
			return errors.Errorf("store %d is %v, and its removal is recorded: %v", id, store.Meta.NodeState, s.removed[id])
		}
	}
	return s.balanced(t.Coordinator.Settings())
}

// The differences between two stores that balancing must not leave. Regions are nearly empty, so their
// number decides. A replica moves for a difference of more than two regions' weights.
const (
	leaderGap  = 2
	replicaGap = 4
)

// balanced returns a single move that would still improve the stores' regions.
func (s *scheduled) balanced(set *settings.Settings) error {
	regions := s.cluster.scheduler.sorted()
	leaders, replicas := map[uint64]int{}, map[uint64]int{}
	for _, k := range regions {
		leaders[k.leader.StoreId]++
		for _, p := range k.region.Peers {
			replicas[p.StoreId]++
		}
	}
	for _, k := range regions {
		var stores []uint64
		for _, p := range k.region.Peers {
			stores = append(stores, p.StoreId)
			if from, to := k.leader.StoreId, p.StoreId; !set.Evicts(to) && (set.Evicts(from) || leaders[from]-leaders[to] >= leaderGap) {
				return errors.Errorf("store %d should lead region %d instead of store %d: the stores lead %v", to, k.region.Id, from, leaders)
			}
		}
		for _, m := range s.cluster.present() {
			to := uint64(m.ID)
			if s.removed[to] || slices.Contains(stores, to) {
				continue
			}
			for i, from := range stores {
				gain := s.zonesOf(slices.Replace(slices.Clone(stores), i, i+1, to)) - s.zonesOf(stores)
				if gain > 0 || gain == 0 && replicas[from]-replicas[to] >= replicaGap {
					return errors.Errorf("region %d on stores %v should move from store %d to store %d, and gain %d zones: the stores hold %v",
						k.region.Id, stores, from, to, gain, replicas)
				}
			}
		}
	}
	return nil
}

// modelIsTrue compares a term's model with the leaders' reports, which level compares with the stores.
func (s *scheduled) modelIsTrue(t *members.Term) error {
	truth, model := s.cluster.scheduler.sorted(), t.Cluster.Scan(nil, nil, 0)
	if len(truth) != len(model) {
		return errors.Errorf("the model has %d regions, and the stores %d", len(model), len(truth))
	}
	for i, k := range truth {
		if r := model[i]; r.Meta.String() != k.region.String() || r.Leader.GetId() != k.leader.Id {
			return errors.Errorf("the model has %v led by %v, and the stores %v led by %v", r.Meta, r.Leader, k.region, k.leader)
		}
		for _, p := range k.region.Peers {
			if s.removed[p.StoreId] || s.cluster.Machine(int(p.StoreId)).Absent {
				return errors.Errorf("%v has a replica on store %d, which is gone", k.region, p.StoreId)
			}
		}
	}
	return nil
}
