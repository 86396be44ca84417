package survivor

import (
	"context"
	"errors"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// ask lets a client of cluster 7 call a scheduler that names a leader and has a notice.
func ask(f *Fence, leader string, n Notice) error {
	req := &pdpb.GetMembersRequest{Header: &pdpb.RequestHeader{ClusterId: 7}}
	resp := &pdpb.GetMembersResponse{Header: &pdpb.ResponseHeader{ClusterId: n.Cluster}, Leader: &pdpb.Member{Name: leader}}

	respond := func(_ context.Context, _ string, _, _ any, _ *grpc.ClientConn, options ...grpc.CallOption) error {
		if !n.Empty() {
			*options[0].(grpc.HeaderCallOption).HeaderAddr = metadata.Pairs(Header, n.Encode())
		}
		return nil
	}
	return f.intercept(context.Background(), "", req, resp, nil, respond)
}

func TestAClientFollowsNoLostLeader(t *testing.T) {
	var f Fence
	before, after := Notice{Cluster: 7}, Notice{Cluster: 7, Generation: 5, Members: []string{"b", "c"}}
	require.NoError(t, ask(&f, "b", before))
	require.NoError(t, ask(&f, "a", after))
	require.ErrorContains(t, ask(&f, "b", before), "declared lost")

	require.NoError(t, ask(&f, "a", before), "the survivor was downgraded")
	require.NoError(t, ask(&f, "b", after), "the host has joined again")
	require.ErrorContains(t, ask(&f, "c", before), "declared lost")
}

func TestAStoreSavesTheLostStoresOfItsOwnCluster(t *testing.T) {
	var f Fence
	saves, failure := 0, errors.New("the disk is full")
	f.Keep(Notice{Cluster: 7, Stores: []uint64{2}}, func(Notice) error {
		saves++
		return failure
	})

	require.NoError(t, ask(&f, "a", Notice{Cluster: 8, Stores: []uint64{1}}))
	for range 3 {
		require.NoError(t, ask(&f, "a", Notice{Cluster: 7, Stores: []uint64{3}}))
		failure = nil
	}
	require.Equal(t, []bool{false, true, true}, []bool{f.Lost(1), f.Lost(2), f.Lost(3)})
	require.Equal(t, 2, saves)
}
