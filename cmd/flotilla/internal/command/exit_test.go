package command

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

func TestAMissingMajorityIsNamed(t *testing.T) {
	const advice = "a leader needs a majority"
	away := func(why string) error {
		return &scheduler.Unavailable{Endpoints: []string{"a:1"}, Cause: status.Error(codes.Unavailable, why)}
	}
	for _, err := range []error{
		away("server not started"), away("no leader"), away("not leader"),
		&client.Canceled{Op: "get", Cause: context.DeadlineExceeded, Last: away("no leader")}, // lost while the command ran
		&admin.Error{StatusCode: http.StatusServiceUnavailable, Message: "member a knows no leader: a majority of the members must run"},
	} {
		require.Contains(t, Describe(err, "flotilla kv get"), advice)
	}
	require.NotContains(t, Describe(away("connection refused"), "flotilla kv get"), advice)
}
