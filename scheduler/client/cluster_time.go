package client

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/clustertime"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Clock returns the cluster's time, as far as the scheduler's responses have shown it.
func (c *Client) Clock() *clustertime.Clock { return &c.clock }

// noteTime takes the cluster's time from the response to a request that was sent at the given time.
// resp may be nil.
func (c *Client) noteTime(resp *pdpb.GetClusterConfigResponse, sent time.Time) {
	if resp.GetCluster() == nil {
		return
	}

	var now, latest time.Time
	fields := extpb.Cluster(resp.Cluster)
	if fields.HasClusterTime() {
		now = time.UnixMilli(int64(fields.ClusterTime()))
	}
	if fields.HasLatestDate() {
		latest = time.UnixMilli(int64(fields.LatestDate()))
	}
	c.clock.Receive(now, latest, time.Since(sent))
}

// withLaterDate returns a store's statistics for a heartbeat that is sent late. The scheduler would
// otherwise take the store's date for one that is behind.
func withLaterDate(stats *pdpb.StoreStats, delay time.Duration) *pdpb.StoreStats {
	date := extpb.StoreStats(stats).Clock()
	if date == 0 || delay < clustertime.Tolerance/10 {
		return stats
	}

	later := *stats
	fields := extpb.StoreStats(&later)
	*fields = slices.Clip(*fields)
	fields.AddClock(date + uint64(delay.Milliseconds()))
	return &later
}
