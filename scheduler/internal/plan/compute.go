package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// Input is the cluster at one moment.
type Input struct {
	View     *cluster.View
	Settings *settings.Settings
	Running  []operator.Record
	Going    map[uint64]cluster.Placement // by region: where its running operator takes it

	// Err returns an error once the result is no longer needed. A computation then ends with it.
	Err func() error
}

// Moves returns the moves that the committed plan still needs. Without balance they are only those
// that the checker demands. It returns a *Rejected if the plan cannot be finished as it was promised.
// REQUIRES: the plan's changes are made.
func Moves(in Input, r *Record, balance bool) ([]Move, error) {
	s := newSimulation(in, drains(r.Committed.Changes))
	if err := s.enoughStores(); err != nil {
		return nil, err
	}
	admitted, f := r.ForChecker().Admitted, placement.NewForecast(in.View, in.Settings, nil)
	for _, store := range in.View.Stores { // without it, the plan would be done too soon, or fill stores that must then give to it
		if admitted[store.Meta.Id] && !store.Removed() && !store.Leaving() && store.Health(f.Now) != cluster.Up && !f.Lost(store) {
			return nil, Reject("store %d, which the plan has admitted, is disconnected: start it, or remove it; after schedule.max-store-down-time the plan goes on without it", store.Meta.Id)
		}
	}
	// A store that has failed since is one of the failures that the plan has promised to survive.
	levels := levelsOf(s.draft.Stores, in.Settings.Replication.LocationLabels)
	during := newTolerance(levels, s.draft.Stores, (*cluster.Store).Removed)
	after := newTolerance(levels, s.draft.Stores, (*cluster.Store).Removed)
	for region := range s.settle() {
		s.keep(region, r.Mark, admitted)
		s.adopt(region)
	}
	moves, err := s.run(balance, during, after)
	if err != nil {
		return nil, err
	}
	for i, l := range levels {
		for _, promised := range r.Committed.Tolerance {
			if promised.Of != l.name() {
				continue
			}
			if has, wants := after.least[i], promised.After; has < wants {
				return nil, s.breaks(l, "after", has, wants)
			}
			if has, wants := during.least[i], promised.During; has < wants {
				return nil, s.breaks(l, "during", has, wants)
			}
		}
	}
	return moves, nil
}

func (s *simulation) breaks(l level, when string, has, promised int) error {
	return Reject("%s the remaining moves the cluster would survive the loss of %s, and the plan has promised %d%s",
		when, count(has, l.name()), promised, s.unavailable())
}

// run finds the moves. It counts the sets of voters that regions have on their way in during, and
// those of all regions at the end in after.
func (s *simulation) run(balance bool, during, after *tolerance) ([]Move, error) {
	s.repair()
	if balance {
		s.schedule(settings.BalanceRegion)
	}
	if err := s.in.Err(); err != nil {
		return nil, err
	}
	s.beginRound()
	var unfinished []*cluster.Region
	for r := range s.draft.Regions() {
		voters := r.Placement().Stores
		after.add(voters)
		if len(voters) != s.draft.Replicas || slices.ContainsFunc(r.Meta.Peers, s.isLeaving) {
			unfinished = append(unfinished, r)
		}
	}
	if len(unfinished) > 0 {
		return nil, s.explain(unfinished)
	}
	if err := s.keepsIsolation(); err != nil {
		return nil, err
	}
	moves := s.moves()
	for _, m := range moves {
		o, err := m.Operator(s.forecast, s.first[m.Region.Id], s.newID)
		if err != nil {
			return nil, Reject("region %d cannot be moved: %v", m.Region.Id, err)
		}
		during.addSteps(m.Voters, o.Steps)
	}
	return moves, nil
}

// keepsIsolation returns an error if new labels leave a region in breach of replication.isolation-level.
func (s *simulation) keepsIsolation() error {
	if s.in.Settings.Replication.IsolationLevel == "" {
		return nil
	}

	breach := func(f *placement.Forecast, r *cluster.Region) (err error) {
		voters := operator.GoalOf(r).Voters
		for _, id := range voters {
			err = cmp.Or(err, f.Isolated(id, voters))
		}
		return err
	}
	before := placement.NewForecast(s.in.View, s.in.Settings, nil)
	for r := range s.draft.Regions() {
		if err := breach(s.forecast, r); err != nil && breach(before, before.Region(r.ID())) == nil {
			return Reject("the replicas of region %d cannot be kept apart: %v", r.ID(), err)
		}
	}
	return nil
}

func (s *simulation) isLeaving(p *metapb.Peer) bool {
	_, drained := s.plan.Drains[p.StoreId]
	store := s.forecast.Store(p.StoreId)
	return drained && store != nil && store.Leaving()
}

// remaining returns the stores that can hold replicas after the plan.
func (s *simulation) remaining() []*cluster.Store {
	return slices.DeleteFunc(slices.Clone(s.draft.Stores), func(store *cluster.Store) bool {
		return store.Health(s.draft.Now) != cluster.Up || store.Leaving() || store.Staged()
	})
}

// enoughStores returns an error if fewer stores remain than a region has replicas.
func (s *simulation) enoughStores() error {
	remaining := s.remaining()
	if len(remaining) >= s.draft.Replicas {
		return nil
	}
	var ids []string
	for _, store := range remaining {
		ids = append(ids, fmt.Sprint(store.Meta.Id))
	}
	return Reject("too few stores: %s need as many stores, and %d would remain (%s), so %d must join%s",
		count(s.draft.Replicas, "replica"), len(remaining), cmp.Or(strings.Join(ids, ", "), "none"), s.draft.Replicas-len(remaining), s.unavailable())
}

// unavailable names the stores that should take replicas and are down, as the end of a sentence.
func (s *simulation) unavailable() string {
	var texts []string
	for _, store := range s.draft.Stores {
		if !store.Removed() && !store.Leaving() && !store.Staged() && store.Health(s.draft.Now) != cluster.Up {
			texts = append(texts, fmt.Sprintf("store %d is disconnected", store.Meta.Id))
		}
	}
	return strings.Join(append([]string{""}, shorten(texts)...), "; ")
}

// explain says why the checker cannot give some regions their replicas.
func (s *simulation) explain(unfinished []*cluster.Region) error {
	var missing, bytes int64
	for _, r := range unfinished {
		if checker.Stuck(&s.draft.View, r) {
			return Reject("region %d has no majority of replicas on stores that are up, so it cannot be changed%s", r.ID(), s.unavailable())
		}
		lacks := int64(s.draft.Replicas - len(slices.DeleteFunc(slices.Clone(r.Meta.Peers), s.isLeaving)))
		missing, bytes = missing+max(0, lacks), bytes+max(0, lacks)*int64(r.ApproximateSize)
	}
	why := new(verdict.List)
	_, _ = checker.Check(s.forecast, unfinished[0], s.newID, why) // for its verdicts
	example := strings.Join(shorten(why.Texts()), "; ")
	if !why.StoreFull {
		return Reject("%s cannot be given their replicas: %s%s", count(len(unfinished), "region"), example, s.unavailable())
	}
	room, data, remaining := int64(0), s.draft.Total().Bytes, s.remaining()
	for _, store := range remaining {
		room += min(data, s.draft.Tally(store.Meta.Id).Bytes+int64(placement.Usable(store)))
	}
	return Reject("not enough room: %s of %s need %s, and the %s that remain can hold %s, each with at most one replica of a region; no store is left for %s with %s",
		count(s.draft.Replicas, "replica"), size(data), size(data*int64(s.draft.Replicas)), count(len(remaining), "store"), size(room), count(int(missing), "replica"), size(bytes))
}

func size(bytes int64) string { return quantity.Size(bytes).Rounded() }

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
