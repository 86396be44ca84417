package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestEveryMemberNotesTheLevel(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	marked := fmt.Sprintf("flotilla scheduler, format %d\n", kind.Level+1)
	members := three(t)
	_, endpoints := startAll(t, members)
	c := undecided(t, endpoints...)
	got, err := c.RaiseLevel(t.Context(), kind.Level)
	require.NoError(t, err)
	require.EqualValues(t, kind.Level, got)
	for _, m := range members {
		wait.Until(t, "the directory is marked", func() bool { return ident(t, m.DataDir) == marked })
	}
	_, err = newStore(t, c, "")
	require.ErrorContains(t, err, feature.TooOld)
	require.Equal(t, kind.Undecided, kindOf(t, c), "a store that is refused decides nothing")
}

func TestNewClusterBeginsAtTheFloor(t *testing.T) {
	t.Parallel()
	cfg := config(t.TempDir())
	c := connectTo(t, start(t, cfg))
	meta, err := c.GetClusterConfig(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, feature.Floor, kind.InForce(meta.XXX_unrecognized))
	require.Equal(t, "flotilla scheduler, format 9\n", ident(t, cfg.DataDir))

	older, err := newStore(t, c, "")
	require.ErrorContains(t, err, feature.TooOld)
	older.XXX_unrecognized = kind.Append(kind.AppendLevel(nil, feature.Floor-1), kind.Undecided)
	require.ErrorContains(t, c.PutStore(t.Context(), older), feature.TooOld)
}

// Only a store of 0.6.0 asks for watches below the floor.
func TestFirstWatchOfAnOldClusterRaisesTheLevel(t *testing.T) {
	t.Parallel()
	cfg := config(t.TempDir())
	s := start(t, cfg)
	undecided(t, s.Addr())
	_, err := server.Database(s).Delete(t.Context(), storage.LevelPath)
	require.NoError(t, err)
	stop(t, s)

	c := connectTo(t, start(t, cfg))
	store, err := newStore(t, c, kind.Undecided)
	require.NoError(t, err)
	for _, release := range []uint64{feature.Floor - 1, feature.Floor} {
		store.XXX_unrecognized = kind.Append(kind.AppendLevel(nil, release), kind.Undecided)
		require.NoError(t, c.PutStore(t.Context(), store))
		since, err := c.EnableFeeds(t.Context())
		require.NoError(t, err)
		require.Equal(t, release == feature.Floor, since != 0)
	}
	level, err := c.RaiseLevel(t.Context(), 0)
	require.NoError(t, err)
	require.EqualValues(t, feature.Floor, level)
}

func TestGatewayAndBackupJobBelowTheFloorAreRejected(t *testing.T) {
	t.Parallel()
	ca, cfg := securitytest.New(t), several(t, 1)[0]
	secure(t, ca, &cfg)
	cfg.PeerURLs, cfg.InitialCluster = "", ""
	cfg.Security.PeerCN, cfg.Security.GatewayCN = []string{"store"}, []string{"gateway"}
	s := start(t, cfg)
	call := func(user, method string, level uint64) error {
		files := ca.Write(t, t.TempDir(), user, -time.Hour, time.Hour)
		creds, err := files.Credentials(nil)
		require.NoError(t, err)
		conn, err := network.Dial(s.Addr(), grpc.WithTransportCredentials(creds), grpc.WithDefaultCallOptions(codec.CallOption()))
		require.NoError(t, err)
		defer conn.Close()
		req := &pdpb.GetClusterConfigRequest{Header: &pdpb.RequestHeader{ClusterId: s.ClusterID()}}
		extpb.GetClusterConfigRequest(req).AddLevel(level)
		return conn.Invoke(t.Context(), method, req, new(pdpb.GetClusterConfigResponse))
	}

	const getCatalog = schedulerpb.Scheduler_GetCatalog_FullMethodName
	require.NoError(t, call("gateway", getCatalog, feature.Floor))
	require.NoError(t, call("application", getCatalog, feature.Floor-1), "a program with an older client keeps working")
	err := call("gateway", getCatalog, feature.Floor-1)
	require.Equal(t, codes.PermissionDenied, status.Code(err), "only this code makes an old gateway stop serving etcd's API")
	require.ErrorContains(t, err, feature.TooOld)

	require.ErrorContains(t, call("job", schedulerpb.Scheduler_ReportBackup_FullMethodName, feature.Floor-1), "older than 0.6.0")
}
