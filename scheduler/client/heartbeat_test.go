package client_test

import (
	"testing"
	"testing/synctest"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

func TestOnlyKeepAlivesAreKeptFromTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keepAlive, wanted := &pdpb.RegionHeartbeatResponse{Header: &pdpb.ResponseHeader{ClusterId: 7}}, new(pdpb.RegionHeartbeatResponse)
		extpb.RegionHeartbeatResponse(wanted).AddHeartbeatWanted(true)
		g := newGroup(t, first)
		g.with(func() { g.responses = []*pdpb.RegionHeartbeatResponse{keepAlive, wanted, {RegionId: 1}} })

		handled := make(chan *pdpb.RegionHeartbeatResponse, 3)
		g.connect(first).Heartbeats(t.Context(), func(resp *pdpb.RegionHeartbeatResponse) { handled <- resp })
		synctest.Wait()
		require.Len(t, handled, 2)
		require.True(t, extpb.RegionHeartbeatResponse(<-handled).HeartbeatWanted())
	})
}
