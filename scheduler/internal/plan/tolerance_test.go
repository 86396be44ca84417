package plan

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

func labeled(id uint64, labels map[string]string) *cluster.Store {
	return &cluster.Store{Meta: &metapb.Store{Id: id, Labels: Labels(labels)}}
}

func TestLevelsIncludeZonesAndRacksThatAreNoLocationLabels(t *testing.T) {
	stores := []*cluster.Store{labeled(1, map[string]string{"zone": "a", "rack": "1"})}
	require.Equal(t, []level{nil, {"zone"}, {"zone", "rack"}}, levelsOf(stores, nil))
	require.Equal(t, []level{nil, {"dc"}, {"dc", "Rack"}, {"zone"}}, levelsOf(stores, []string{"dc", "Rack"}))
	require.Equal(t, []level{nil}, levelsOf([]*cluster.Store{labeled(1, nil)}, nil))
}

// The tolerance of random voters equals the result of trying every set of failures.
func TestToleranceEqualsTryingAllFailures(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		var stores []*cluster.Store
		var voters []uint64
		var places [3][]int // by level and store; -1 without the label
		for i := range 1 + random.IntN(7) {
			zone, rack := random.IntN(4), random.IntN(2)
			labels := map[string]string{"zone": []string{"aA", "bB", "cC", "dD"}[zone][i%2:][:1], "rack": "12"[rack:][:1]}
			if rack += 2 * zone; random.IntN(10) == 0 {
				labels["rack"], rack = "", -1
			}
			stores, voters = append(stores, labeled(uint64(i+1), labels)), append(voters, uint64(i+1))
			places = [3][]int{append(places[0], i), append(places[1], zone), append(places[2], rack)}
		}
		down := random.Uint64N(12)
		found := newTolerance([]level{nil, {"zone"}, {"zone", "rack"}}, stores, func(s *cluster.Store) bool { return s.Meta.Id == down })
		found.add(voters)
		for l, place := range places {
			fatal := 8 // the fewest failures that cost the majority
			for failed := uint(1); failed < 1<<8; failed++ {
				alive := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return id == down || place[id-1] < 0 || failed>>place[id-1]&1 == 1 })
				if 2*len(alive) <= len(voters) {
					fatal = min(fatal, bits.OnesCount(failed))
				}
			}
			require.Equal(t, fatal-1, found.least[l], "places %v, store %d is down", place, down)
		}
	}
}
