package client

import (
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/clustertime"
	"github.com/flotillakv/flotilla/internal/extpb"
)

func init() {
	clustertime.OfClient = func(client any) *clustertime.Clock { return &client.(*Client).clock }
}

// noteTime takes the cluster's time from the response to a request that was sent at the given time.
// resp may be nil.
func (c *Client) noteTime(resp *pdpb.GetClusterConfigResponse, sent time.Time) {
	if resp.GetCluster() == nil {
		return
	}

	var now time.Time
	if fields := extpb.Cluster(resp.Cluster); fields.HasClusterTime() {
		now = time.UnixMilli(int64(fields.ClusterTime()))
	}
	c.clock.Receive(now, time.Since(sent))
}
