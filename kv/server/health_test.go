package server_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/server"
)

// Clients prefer other replicas to those of a store that calls itself slow.
func TestClientsHearOfASlowDisk(t *testing.T) {
	s := server.New(server.Options{StoreID: storeID, SlowScore: func() uint64 { return 83 }})
	told, err := s.GetHealthFeedback(t.Context(), &kvrpcpb.GetHealthFeedbackRequest{})
	require.NoError(t, err)
	require.EqualValues(t, 83, told.HealthFeedback.SlowScore)
}

// client-go reads the feedback of the frame, not that of the response.
func TestFrameThatAnswersGetHealthFeedbackCarriesFeedback(t *testing.T) {
	l := start(t, nil).open(t)
	var last uint64
	for range 5 {
		l.send(&tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_GetHealthFeedback{
			GetHealthFeedback: &kvrpcpb.GetHealthFeedbackRequest{},
		}})
		f, err := l.Recv()
		require.NoError(t, err)
		require.Greater(t, f.HealthFeedback.GetFeedbackSeqNo(), last)
		require.EqualValues(t, storeID, f.HealthFeedback.StoreId)
		last = f.HealthFeedback.FeedbackSeqNo
	}
}
