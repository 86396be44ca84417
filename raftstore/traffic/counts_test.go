package traffic_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/traffic"
)

func TestAReportListsTheBusiestOfEveryMeasure(t *testing.T) {
	var report traffic.Report
	for region := uint64(1); region <= 3000; region++ {
		var m traffic.Meter
		m.Applied(region, region<<20)
		report.Add(region, m.Counts())
	}
	var small traffic.Meter
	small.Served(traffic.Get, 5)
	report.Add(9000, small.Counts())

	var s pdpb.StoreStats
	report.FillStore(&s)
	require.Len(t, s.PeerStats, 1000)
	require.Equal(t, []uint64{9000, 3000, 2002}, []uint64{s.PeerStats[0].RegionId, s.PeerStats[1].RegionId, s.PeerStats[999].RegionId})
	require.EqualValues(t, 3000*3001/2, s.KeysWritten, "the totals cover all replicas")
}
