package plan

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
)

func survives(v *cluster.View) []admin.Survival {
	return Survives(v, health.Judge(health.State{Now: v.Now, Bootstrapped: true, Replicas: v.Replicas, Stores: v.Stores, Regions: v.Regions()}), nil)
}

// A region has voters on the stores 1 to 5, in the zones a, a, b, b and c, and a learner on store 6.
func TestSurvivesCountsWhatIsLostNow(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		change        func([]*cluster.Store, *cluster.Region)
		stores, zones int
	}{
		"all is well":                    {func([]*cluster.Store, *cluster.Region) {}, 2, 1},
		"a silent store":                 {func(s []*cluster.Store, _ *cluster.Region) { s[4].Silent = now }, 1, 0},
		"a stopped store":                {func(s []*cluster.Store, _ *cluster.Region) { s[0].Stats = &pdpb.StoreStats{IsStopping: true} }, 1, 0},
		"a lost learner":                 {func(s []*cluster.Store, _ *cluster.Region) { s[5].Silent = now }, 2, 1},
		"a damaged replica":              {func(s []*cluster.Store, _ *cluster.Region) { s[0].Damaged = []uint64{11} }, 1, 0},
		"a replica is down":              {func(_ []*cluster.Store, r *cluster.Region) { r.DownPeers = []*pdpb.PeerStats{{Peer: r.Meta.Peers[1]}} }, 1, 0},
		"a replica waits for a snapshot": {func(_ []*cluster.Store, r *cluster.Region) { r.PendingPeers = r.Meta.Peers[:1] }, 1, 0},
		"a learner waits for a snapshot": {func(_ []*cluster.Store, r *cluster.Region) { r.PendingPeers = r.Meta.Peers[5:] }, 2, 1},
		"no majority":                    {func(s []*cluster.Store, _ *cluster.Region) { s[0].Silent, s[1].Silent, s[2].Silent = now, now, now }, 0, 0},
		"two voters leave": {func(_ []*cluster.Store, r *cluster.Region) {
			r.Meta.Peers[3].Role, r.Meta.Peers[4].Role = metapb.PeerRole_DemotingVoter, metapb.PeerRole_DemotingVoter
		}, 1, 0},
	} {
		var stores []*cluster.Store
		r := &cluster.Region{Meta: &metapb.Region{Id: 9, RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1}}}
		for i, zone := range []string{"a", "a", "b", "b", "c", "d"} {
			id := uint64(i + 1)
			stores = append(stores, &cluster.Store{Meta: &metapb.Store{Id: id, Address: "store:1", Labels: []*metapb.StoreLabel{{Key: "zone", Value: zone}}}, Seen: now})
			r.Meta.Peers = append(r.Meta.Peers, &metapb.Peer{Id: 10 + id, StoreId: id})
		}
		r.Meta.Peers[5].Role = metapb.PeerRole_Learner
		c.change(stores, r)
		v, err := cluster.NewView(now, 5, stores, r)
		require.NoError(t, err)
		assert.Equal(t, []admin.Survival{{Of: "store", Failures: c.stores}, {Of: "zone", Failures: c.zones}}, survives(v), name)
	}

	empty, err := cluster.NewView(now, 3, nil)
	require.NoError(t, err)
	require.Equal(t, []admin.Survival{{Of: "store"}}, survives(empty), "before the first region")
}
