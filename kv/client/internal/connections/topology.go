package connections

import (
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/topologypb"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// watchDelay is the age at which a client begins to watch. A client for a few requests, such as a
// command's, gains nothing from a watch, and so costs the scheduler none.
const watchDelay = time.Second

// FollowTopology keeps the cached regions and addresses current until the client closes. Without a
// watch, region errors and failed connections correct them.
func (p *Pool) FollowTopology(s *scheduler.Client) {
	if env.Real().Sleep(p.Client, watchDelay) != nil {
		return
	}
	s.FollowTopology(p.Client, &topologypb.WatchRequest{
		Kinds: []topologypb.Kind{topologypb.Kind_STORE, topologypb.Kind_REGION}, SkipRegionSnapshot: true,
	}, func(resp *topologypb.WatchResponse) {
		if resp.Snapshot {
			p.Regions.Missed()
		}
		for _, change := range resp.Changes { // a removed region has no value, and its successor replaces it
			if r := change.GetRegion(); r != nil {
				p.Regions.Update(r.Meta, r.Leader)
			}
			if store := change.GetStore().GetMeta(); store != nil {
				p.Update(p.Client, store)
			}
		}
	})
}
