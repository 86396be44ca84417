package client

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestAnEarlierSchedulerMistakesACheckForAReport(t *testing.T) {
	err, _ := callError(status.Error(codes.InvalidArgument, "invalid report of a backup: its id must have 1 to 128 visible ASCII characters"))
	require.True(t, mistakenForReport(err))

	err, _ = callError(status.Error(codes.PermissionDenied, "permission denied"))
	require.False(t, mistakenForReport(err))
}
