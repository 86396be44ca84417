package balance_test

import (
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/topologypb"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// reports follows every change that a region reports, through the scheduler's watch.
type reports struct {
	moves
	states  int
	fragile []string // the states in which one zone has half of the voters, or more

	cancel context.CancelFunc
	ended  chan struct{}
}

// watchReports begins to follow the regions. zones has the zone of each store.
func (c *cluster) watchReports(zones map[uint64]string) *reports {
	ctx, cancel := context.WithCancel(c.t.Context())
	client, err := scheduler.New(ctx, c.endpoints, scheduler.Options{})
	require.NoError(c.t, err)
	r, first := &reports{moves: moves{regions: map[uint64]*history{}}, cancel: cancel, ended: make(chan struct{})}, make(chan struct{}, 1)
	go func() {
		defer close(r.ended)
		defer client.Close()
		_ = client.WatchTopology(ctx, &topologypb.WatchRequest{Kinds: []topologypb.Kind{topologypb.Kind_REGION}}, func(resp *topologypb.WatchResponse) {
			for _, change := range resp.Changes {
				if !change.Removed {
					r.see(change.GetRegion().Meta, zones)
				}
			}
			if resp.Revision != 0 && len(first) == 0 {
				first <- struct{}{}
			}
		}) // the test counts the states, and so notices an early end
	}()
	c.t.Cleanup(func() { r.stop() })
	select {
	case <-first:
	case <-r.ended:
		require.Fail(c.t, "the watch has ended")
	}
	return r
}

func (r *reports) see(region *metapb.Region, zones map[uint64]string) {
	r.states++
	for _, joint := range []metapb.PeerRole{metapb.PeerRole_IncomingVoter, metapb.PeerRole_DemotingVoter} {
		voters, most, in := 0, 0, map[string]int{}
		for _, p := range region.Peers {
			if p.Role == metapb.PeerRole_Voter || p.Role == joint {
				in[zones[p.StoreId]]++
				voters, most = voters+1, max(most, in[zones[p.StoreId]])
			}
		}
		if 2*most >= voters {
			r.fragile = append(r.fragile, fmt.Sprint(region))
		}
	}
	// A new leader of the schedulers begins with the stored regions, which may be older than the last report.
	h := r.regions[region.Id]
	if h != nil && region.RegionEpoch.ConfVer <= h.confVer {
		return
	}
	peers := map[uint64]uint64{}
	for _, p := range region.Peers {
		peers[p.Id] = p.StoreId
	}
	if h == nil {
		h = &history{peers: peers}
		r.regions[region.Id] = h
	}
	h.confVer = region.RegionEpoch.ConfVer
	r.notePeers(region.Id, peers)
}

// stop ends the watch. The caller may then read the result.
func (r *reports) stop() *reports {
	r.cancel()
	<-r.ended
	return r
}
