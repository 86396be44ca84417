package checker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

var now = time.Unix(1_700_000_000, 0)

// A region is written "1 2 3L", stores with the role of their peer; the first one
// leads. Behind a store: L learner, I incoming voter, D demoting voter, p pending,
// d down for an hour.
func region(words string) *cluster.Region {
	r := &cluster.Region{Meta: &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: 3, Version: 1}}}
	for word := range strings.FieldsSeq(words) {
		p := &metapb.Peer{StoreId: uint64(word[0] - '0')}
		p.Id = 70 + p.StoreId
		for _, mark := range word[1:] {
			switch mark {
			case 'L':
				p.Role = metapb.PeerRole_Learner
			case 'I':
				p.Role = metapb.PeerRole_IncomingVoter
			case 'D':
				p.Role = metapb.PeerRole_DemotingVoter
			case 'p':
				r.PendingPeers = append(r.PendingPeers, p)
			case 'd':
				r.DownPeers = append(r.DownPeers, &pdpb.PeerStats{Peer: p, DownSeconds: 3600})
			}
		}
		r.Meta.Peers = append(r.Meta.Peers, p)
	}
	r.Leader = r.Meta.Peers[0]
	return r
}

// stores are written "1 2 3x": x away for an hour, a for a minute, o offline, b busy,
// g its replica is damaged, s slow, e about to stop, q it has just failed a probe.
func stores(words string) (list []*cluster.Store) {
	for word := range strings.FieldsSeq(words) {
		s := &cluster.Store{
			Meta: &metapb.Store{Id: uint64(word[0] - '0'), NodeState: metapb.NodeState_Serving}, Seen: now,
			Stats: &pdpb.StoreStats{Capacity: 1000 << 20, Available: 500 << 20},
		}
		for _, mark := range word[1:] {
			switch mark {
			case 'x':
				s.Seen = now.Add(-time.Hour)
			case 'a':
				s.Seen = now.Add(-time.Minute)
			case 'q':
				s.Silent = now
			case 'o':
				s.Meta.State = metapb.StoreState_Offline
			case 'b':
				s.Stats.IsBusy = true
			case 's':
				s.Stats.SlowScore = 80
			case 'e':
				s.Stats.IsStopping = true
			case 'g':
				s.Damaged = []uint64{70 + s.Meta.Id}
			}
		}
		list = append(list, s)
	}
	return list
}

func check(t *testing.T, replicas int, storesText, regionText string) *operator.Operator {
	t.Helper()
	o, _ := checkRegion(t, replicas, stores(storesText), region(regionText))
	return o
}

func checkRegion(t *testing.T, replicas int, stores []*cluster.Store, r *cluster.Region, others ...*cluster.Region) (*operator.Operator, []string) {
	t.Helper()
	v, err := cluster.NewView(now, replicas, stores, append(others, r)...)
	require.NoError(t, err)
	config := settings.Default()
	config.Replication.LocationLabels = []string{"zone", "rack"}
	set := config.With(settings.Changes{})
	f := placement.NewForecast(v, set, operator.NewController(operator.LimitsOf(set)).Room(v, operator.Repair))
	next, why := uint64(100), new(verdict.List)
	o, err := checker.Check(f, r, func() (uint64, error) { next++; return next, nil }, why)
	require.NoError(t, err)
	if o != nil {
		require.Equal(t, operator.Repair, o.Origin)
		require.NotEmpty(t, o.Why)
	}
	return o, why.Texts()
}

func TestWhatARegionNeeds(t *testing.T) {
	for _, c := range []struct{ name, stores, region, want string }{
		{"well", "1 2 3 4", "1 2 3", ""},
		{"away for a minute is no reason", "1 2 3a 4", "1 2 3", ""},
		{"away for an hour", "1 2 3x 4", "1 2 3", "replace-down-replica: add learner 101 on store 4; " +
			"enter joint: promote 101 on store 4, demote 73 on store 3; leave joint; remove peer 73 on store 3"},
		{"unheard of by its leader", "1 2 3 4", "1 2 3d", "replace-down-replica: add learner 101 on store 4; " +
			"enter joint: promote 101 on store 4, demote 73 on store 3; leave joint; remove peer 73 on store 3"},
		{"nowhere to go", "1 2 3x", "1 2 3", ""},
		{"the only place is busy", "1 2 3x 4b", "1 2 3", ""},
		{"a majority is away", "1 2x 3x 4 5", "1 2 3", ""},
		{"one is away, another behind", "1 2 3x 4", "1 2p 3", ""},
		{"its store is to go", "1 2 3o 4", "1 2 3", "replace-offline-replica: add learner 101 on store 4; " +
			"enter joint: promote 101 on store 4, demote 73 on store 3; leave joint; remove peer 73 on store 3"},
		{"the leader's store is to go", "1o 2 3 4", "1 2 3", "replace-offline-replica: add learner 101 on store 4; transfer leader to store 2; " +
			"enter joint: promote 101 on store 4, demote 71 on store 1; leave joint; remove peer 71 on store 1"},
		{"damaged", "1 2 3g 4", "1 2 3", "replace-damaged-replica: add learner 101 on store 4; " +
			"enter joint: promote 101 on store 4, demote 73 on store 3; leave joint; remove peer 73 on store 3"},
		{"damaged, with no other store", "1 2 3g", "1 2 3", "remove-damaged-replica: remove peer 73 on store 3"},
		{"damaged, and the others are not well", "1 2 3g", "1 2p 3", ""},
		{"then made anew in its place", "1 2 3", "1 2", "make-up-replica: add learner 101 on store 3; promote learner 101 on store 3"},
		{"missing", "1 2 3 4", "1 2", "make-up-replica: add learner 101 on store 3; promote learner 101 on store 3"},
		{"missing, but a learner is there", "1 2 3 4", "1 2 4L", "promote-learner: promote learner 74 on store 4"},
		{"missing, and the learner is behind", "1 2 3 4", "1 2 4Lp", ""},
		{"a learner that is down", "1 2 3 4x", "1 2 4L", "remove-down-learner: remove peer 74 on store 4"},
		{"too many: the newest stays", "1 2 3 4", "1 2 3 4", "remove-extra-replica: remove peer 73 on store 3"},
		{"too many, and the newest is away", "1 2 3 4a", "1 2 3 4", "remove-extra-replica: remove peer 74 on store 4"},
		{"too many, and the newest leads", "1 2 3 4", "4 1 2 3", "remove-extra-replica: remove peer 73 on store 3"},
		{"too many, and one is away", "1 2a 3 4", "1 2 3 4", "remove-extra-replica: remove peer 72 on store 2"},
		{"too many, and one is down", "1 2x 3 4", "1 2 3 4", "remove-down-replica: remove peer 72 on store 2"},
		{"too many, and one has just died", "1 2q 3 4", "1 2 3 4", "remove-extra-replica: remove peer 72 on store 2"},
		{"too many: the silent one goes before one that is behind", "1 2q 3 4 5", "1 2 3 4p 5", "remove-extra-replica: remove peer 72 on store 2"},
		{"too many: the silent one goes before one that is to go", "1 2q 3o 4 5", "1 2 3 4 5", "remove-extra-replica: remove peer 72 on store 2"},
		{"the only place has just died", "1 2 3x 4q", "1 2 3", ""},
		{"a learner is left over", "1 2 3 4", "1 2 3 4L", "remove-extra-learner: remove peer 74 on store 4"},
		{"half-way", "1 2 3 4", "1 2 3D 4I", "leave-joint-state: leave joint"},
		{"half-way, the leader goes", "1 2 3 4", "1D 2 3 4I", "leave-joint-state: transfer leader to store 2; leave joint"},
		{"its leader's disk is slow", "1s 2 3", "1 2 3", "evict-slow-store: transfer leader to store 2"},
		{"its leader's disk is slow, and another is behind", "1s 2 3", "1 2p 3", "evict-slow-store: transfer leader to store 3"},
		{"a follower's disk is slow", "1 2s 3", "1 2 3", ""},
		{"several disks are slow", "1s 2 3 4s", "1 2 3", ""},
		{"its leader's disk is slow, and nobody else is well", "1s 2a 3e", "1 2 3", ""},
		{"one replica left", "1 2 3", "1", "make-up-replica: add learner 101 on store 2; promote learner 101 on store 2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.want, described(check(t, 3, c.stores, c.region)))
		})
	}
}

func described(o *operator.Operator) string {
	if o == nil {
		return ""
	}
	var steps []string
	for _, s := range o.Steps {
		steps = append(steps, s.String())
	}
	return o.Name + ": " + strings.Join(steps, "; ")
}

// However few replicas a region has, a store that is to go gets rid of it.
func TestALeavingStoreIsEmptied(t *testing.T) {
	for _, c := range []struct {
		replicas             int
		stores, region, want string
	}{
		{1, "1o 2", "1", "replace-offline-replica: add learner 101 on store 2; enter joint: promote 101 on store 2, demote 71 on store 1; " +
			"transfer leader to store 2; leave joint; remove peer 71 on store 1"},
		{2, "1 2o 3", "1 2", "replace-offline-replica: add learner 101 on store 3; " +
			"enter joint: promote 101 on store 3, demote 72 on store 2; leave joint; remove peer 72 on store 2"},
		{2, "1a 2o 3", "2 1", ""},
		{1, "1o 2", "1 2", "remove-offline-replica: transfer leader to store 2; remove peer 71 on store 1"},
		{2, "1 2o 3", "1 2 3p", "remove-extra-replica: remove peer 73 on store 3"},
		{1, "1 2", "1 2", "remove-extra-replica: transfer leader to store 2; remove peer 71 on store 1"},
	} {
		require.Equal(t, c.want, described(check(t, c.replicas, c.stores, c.region)), "%d replicas on %s", c.replicas, c.stores)
	}
}

// The neighbour may be closed for a merge. Only its replica beside the leader can offer it to the leader.
func TestALeaderLeavesTheQuarantinedReplicaOfANeighbour(t *testing.T) {
	for _, c := range []struct{ stores, neighbour, want string }{
		{"1g 2 3", "2 1 3", "unblock-merge: transfer leader to store 3"},
		{"1g 2 3g", "2 1 3", "unblock-merge: transfer leader to store 2"},
		{"1 2g 3", "1 2 3", ""},
		{"1g 2 3 4", "2 1 4", ""}, // regions merge only on the same stores
	} {
		for _, before := range []bool{false, true} {
			r, neighbour := region("1 2 3"), region(c.neighbour)
			r.Meta.Id = 8
			for _, p := range r.Meta.Peers {
				p.Id += 10
			}
			left, right := r, neighbour
			if before {
				left, right = neighbour, r
			}
			left.Meta.EndKey, right.Meta.StartKey = []byte("m"), []byte("m")
			o, _ := checkRegion(t, 3, stores(c.stores), r, neighbour)
			require.Equal(t, c.want, described(o), "stores %s", c.stores)
		}
	}
}

func TestARegionThatNobodyReportsIsLeftAlone(t *testing.T) {
	r := region("1 2")
	r.Leader = nil
	o, why := checkRegion(t, 3, stores("1 2 3"), r)
	require.Nil(t, o)
	require.Equal(t, []string{"region 7 has no leader that has reported"}, why)
}

// Places are written "a1 a2 b1": the zone and the rack of stores 1, 2 and 3.
func TestReplicasAreSpreadOverLabels(t *testing.T) {
	for _, c := range []struct{ name, stores, places, region, want string }{
		{"spread", "1 2 3 4", "a1 b1 c1 d1", "1 2 3", ""},
		{"a third zone", "1 2 3 4 5", "a1 a2 b1 b2 c1", "1 2 3", "move-to-better-location to [1 3 5]"},
		{"two zones: another rack", "1 2 3 4 5", "a1 a1 b1 b1 b2", "1 2 3", "move-to-better-location to [1 3 5]"},
		{"as far as there are places", "1 2 3 4", "a1 a2 b1 b2", "1 2 3", "region 7 has replicas that share a location, and no store is farther from them"},
		{"a label is missing", "1 2 3", "a1 b1 --", "1 2 3", "region 7 has replicas that share a location, and no store is farther from them; store 3 has no label zone"},
		{"the better place is busy", "1 2 3 4 5b", "a1 a2 b1 b2 c1", "1 2 3", "region 7 would be spread better with a replica on store 5, which cannot take one now"},
		{"not while a replica is behind", "1 2 3 4", "a1 a2 b1 c1", "1 2 3p", ""},
		{"a store without labels is no place", "1 2 3 4", "a1 b1 -- c1", "1 2 3", "move-to-better-location to [1 2 4]"},
		{"a lost replica returns to its zone", "1 2 3x 4 5", "a1 b1 c1 a2 c2", "1 2 3", "replace-down-replica to [1 2 5]"},
		{"a lost zone is made up elsewhere", "1 2 3x 4 5", "a1 b1 c1 a1 a2", "1 2 3", "replace-down-replica to [1 2 5]"},
		{"a missing replica", "1 2 3 4", "a1 b1 b2 c1", "1 2", "make-up-replica to [1 2 4]"},
		{"the surplus replica shares a zone", "1 2 3 4", "a1 a2 b1 c1", "1 2 3 4", "remove-extra-replica to [1 3 4]"},
	} {
		list, r := stores(c.stores), region(c.region)
		for i, place := range strings.Fields(c.places) {
			if place != "--" {
				list[i].Meta.Labels = []*metapb.StoreLabel{{Key: "Zone", Value: place[:1]}, {Key: "rack", Value: place[1:]}}
			}
		}
		o, why := checkRegion(t, 3, list, r)
		got := strings.Join(why, "; ")
		if o != nil {
			got = fmt.Sprint(o.Name, " to ", o.Outcome(r).Stores)
		}
		require.Equal(t, c.want, got, c.name)
	}
}
