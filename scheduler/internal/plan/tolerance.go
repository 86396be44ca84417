package plan

import (
	"math"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// A level is a kind of failure: that of all stores with the same values of some labels. The last
// key names the level. Rack 1 of one zone is not rack 1 of another.
type level []string

func (l level) name() string {
	if len(l) == 0 {
		return "store"
	}
	return l[len(l)-1]
}

// levelsOf returns the level of single stores, and one for each location label. It adds zones and
// racks if stores have such labels: they fail, whether or not replicas are spread over them.
func levelsOf(stores []*cluster.Store, locationLabels []string) []level {
	levels := []level{nil}
	for i := range locationLabels {
		levels = append(levels, locationLabels[:i+1])
	}
	for _, l := range []level{{"zone"}, {"zone", "rack"}} {
		listed := slices.ContainsFunc(locationLabels, func(key string) bool { return strings.EqualFold(key, l.name()) })
		if !listed && slices.ContainsFunc(stores, func(s *cluster.Store) bool { return !s.Removed() && s.Label(l.name()) != "" }) {
			levels = append(levels, l)
		}
	}
	return levels
}

// A tolerance finds how many failures of each level all of some sets of voters survive.
type tolerance struct {
	places map[uint64][]int // by store that is not lost, for each level; 0 if it lacks the label
	least  []int            // for each level

	alive  [][]int // scratch space of add
	shares []int
}

// newTolerance returns a tolerance without voters. It counts the stores for which lost returns true
// as failed already.
func newTolerance(levels []level, stores []*cluster.Store, lost func(*cluster.Store) bool) *tolerance {
	t := &tolerance{places: make(map[uint64][]int), least: slices.Repeat([]int{math.MaxInt}, len(levels))}
	numbers := make(map[string]int)
	for i, s := range stores {
		if lost(s) {
			continue
		}
		places := []int{i + 1}
		for _, l := range levels[1:] {
			name := ""
			for _, key := range l {
				name += strings.ToLower(s.Label(key)) + " "
			}
			if s.Label(l.name()) == "" {
				places = append(places, 0)
				continue
			}
			if numbers[name] == 0 {
				numbers[name] = len(numbers) + 1
			}
			places = append(places, numbers[name])
		}
		t.places[s.Meta.Id] = places
	}
	return t
}

// add counts a set of voters, which must keep its majority.
func (t *tolerance) add(voters []uint64) {
	t.alive = t.alive[:0]
	for _, id := range voters {
		if places := t.places[id]; places != nil {
			t.alive = append(t.alive, places)
		}
	}
	for level := range t.least {
		t.least[level] = min(t.least[level], t.survived(level, len(t.alive)-len(voters)/2-1))
	}
}

// survived returns how many places of a level may fail, if the voters can spare so many of them. The
// places with the most voters fail first, and a store without the label may be in any.
func (t *tolerance) survived(level, spare int) (n int) {
	t.shares = t.shares[:0]
	for i, places := range t.alive {
		share, first := 0, true
		for j, other := range t.alive {
			if other[level] == places[level] {
				share, first = share+1, first && j >= i
			}
		}
		if places[level] == 0 {
			spare--
		} else if first {
			t.shares = append(t.shares, share)
		}
	}
	slices.Sort(t.shares)
	for _, share := range slices.Backward(t.shares) {
		if spare -= share; spare >= 0 {
			n++
		}
	}
	return n
}

// addSteps counts each set of voters that a region has on its way through an operator.
func (t *tolerance) addSteps(voters []uint64, steps []operator.Step) {
	VisitVoters(voters, steps, t.add)
}

// VisitVoters calls visit with the stores of the voters after each step that may change them. The
// slice is valid only during the call. A joint configuration needs the majorities of the sets before
// and after it, and so adds no other set.
func VisitVoters(voters []uint64, steps []operator.Step, visit func(voters []uint64)) {
	voters = slices.Clone(voters)
	drop := func(store uint64) { voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == store }) }
	for _, step := range steps {
		switch s := step.(type) {
		case *operator.PromoteLearner:
			voters = append(voters, s.Peer.StoreId)
		case *operator.DemoteVoter:
			drop(s.Peer.StoreId)
		case *operator.RemovePeer:
			drop(s.Peer.StoreId)
		case *operator.EnterJoint:
			for _, p := range s.Demote {
				drop(p.StoreId)
			}
			for _, p := range s.Promote {
				voters = append(voters, p.StoreId)
			}
		case *operator.AddLearner, *operator.LeaveJoint, *operator.TransferLeader, *operator.Split, *operator.Merge:
			continue
		}
		visit(voters)
	}
}
