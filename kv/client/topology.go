package client

import (
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/topologypb"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// watchDelay is the age at which a client begins to watch. A client for a few requests, such as a
// command's, gains nothing from a watch, and so costs the scheduler none.
const watchDelay = time.Second

// followTopology keeps the cached regions and addresses current until the client closes. Without a
// watch, region errors and failed connections correct them.
func (c *Client) followTopology(s *scheduler.Client) {
	if env.Real().Sleep(c.ctx, watchDelay) != nil {
		return
	}
	s.FollowTopology(c.ctx, &topologypb.WatchRequest{
		Kinds: []topologypb.Kind{topologypb.Kind_STORE, topologypb.Kind_REGION}, SkipRegionSnapshot: true,
	}, func(resp *topologypb.WatchResponse) {
		if resp.Snapshot {
			c.regions.Missed()
		}
		for _, change := range resp.Changes { // a removed region has no value, and its successor replaces it
			if r := change.GetRegion(); r != nil {
				c.regions.Update(r.Meta, r.Leader)
			}
			if store := change.GetStore().GetMeta(); store != nil {
				c.stores.Update(c.ctx, store)
			}
		}
	})
}
