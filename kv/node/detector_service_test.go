package node

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/waitgraph"
)

func TestTheDetectorRejectsWhatIsNotForIt(t *testing.T) {
	leads := true
	s := &detectorService{id: storeconn.Identity{ClusterID: 7, StoreID: 1}, leads: func() bool { return leads }}
	code := func(r *waitpb.Report) codes.Code {
		_, err := s.Detect(t.Context(), r)
		return status.Code(err)
	}
	require.Equal(t, codes.OK, code(&waitpb.Report{ClusterId: 7, Edges: []*waitpb.Edge{{}, {}}, Confirmations: []*waitpb.Confirmation{{}}}))
	require.Equal(t, codes.FailedPrecondition, code(&waitpb.Report{ClusterId: 8}))
	require.Equal(t, codes.InvalidArgument, code(&waitpb.Report{ClusterId: 7, Edges: make([]*waitpb.Edge, waitgraph.MostEdges+1)}))
	leads = false
	require.Equal(t, codes.FailedPrecondition, code(&waitpb.Report{ClusterId: 7}))
}
