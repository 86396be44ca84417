package roles

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/proto/topologypb"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/rig"
)

// withoutLeader returns a user's client that cannot connect to the leading scheduler.
func (c *shared) withoutLeader(t *testing.T, user string) *scheduler.Client {
	leader, _ := c.leaderAndFollower()
	blocked, files := c.Addr(rig.SchedulerPort, leader), c.Certs.Config(user)
	dialer := grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		if addr == blocked {
			return nil, net.ErrClosed
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	})

	s, err := scheduler.New(c.context(), c.Endpoints(), scheduler.Options{TLS: &files, DialOptions: []grpc.DialOption{dialer}})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

func (c *shared) aDetourKeepsTheCallersRights(t *testing.T) {
	for _, user := range []string{"writer", "gateway", "store"} {
		s := c.withoutLeader(t, user)
		direct, err := c.As(user).Scheduler().Catalog(c.context())
		require.NoError(t, err)
		forwarded, err := s.Catalog(c.context())
		require.NoError(t, err)
		require.Equal(t, direct.Access, forwarded.Access, user)
		require.Equal(t, user == "writer", len(forwarded.Access.Revoked) == 0, user)

		_, err = s.RaiseLevel(c.context(), 1)
		require.Equal(t, user == "store", err == nil, "%s: %v", user, err)

		ctx, cancel := context.WithCancel(c.context())
		err = s.WatchTopology(ctx, new(topologypb.WatchRequest), func(*topologypb.WatchResponse) { cancel() })
		require.ErrorIs(t, err, context.Canceled)
	}
}

func (c *shared) aGatewayReportsOnlyItsOwnLinks(t *testing.T) {
	report := func(r *schedulerpb.ReportLinksRequest) error {
		r.ClusterId = c.header().ClusterId
		return c.forward("gateway", schedulerpb.Scheduler_ReportLinks_FullMethodName, r, new(schedulerpb.ReportLinksResponse))
	}
	require.NoError(t, report(&schedulerpb.ReportLinksRequest{FromGateway: "gateway:8379"}))
	require.ErrorContains(t, report(&schedulerpb.ReportLinksRequest{FromStore: 1}), "a gateway's own links")
}
