package keyspaces

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

// accessStory is a scheduler and a store with TLS. Rights are on, and the users shop and blog may
// write the keys outside all keyspaces.
type accessStory struct {
	*rig.Cluster
	t      *testing.T
	ctx    context.Context
	api    *admin.Client
	access *accessadmin.Client
	region *kvrpcpb.Context
	cut    atomic.Bool // the store cannot reach the scheduler
}

func outsideGrant(user string) accessadmin.Request {
	return accessadmin.Request{Grants: []accessadmin.Grant{{User: user, Right: accessadmin.Write, Outside: true}}}
}

func startAccessStory(t *testing.T) *accessStory {
	t.Parallel()
	ctx := rig.Context(t)
	s := &accessStory{t: t, ctx: ctx}
	s.Cluster = rig.Start(t, rig.Options{TLS: true, AdjustStore: func(_ int, o *node.Options) {
		o.Host.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return cuttableConn{conn, &s.cut}, err
		}
	}})
	s.api = s.As("admin").Admin()
	s.access = accessadmin.New(s.api)

	router := s.As("admin").Router()
	wait.NoError(t, "the first region has a leader", func() (err error) {
		_, s.region, err = router.Route("")
		return err
	})

	for _, user := range []string{"shop", "blog"} {
		s.AddCertificate(user, authority.Client)
		s.confirmed(s.access.Grant(ctx, outsideGrant(user)))
	}
	s.confirmed(s.access.Enable(ctx))
	return s
}

type cuttableConn struct {
	net.Conn
	cut *atomic.Bool
}

func (c cuttableConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.cut.Load() {
		return 0, errors.New("the connection is cut")
	}
	return n, err
}

// confirmed takes the result of a change, and waits until every process enforces it.
func (s *accessStory) confirmed(_ *accessadmin.Access, _ []byte, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
	rig.WaitEnforced(s.t, s.access)
}

// certificate is BySerial with the serial number as openssl prints it.
func (s *accessStory) certificate(user string) accessadmin.Request {
	request := s.BySerial(user)
	request.Serials[0] = "serial=00" + strings.ToUpper(request.Serials[0])
	return request
}

// open opens one stream to the store. The result reads a key on it, and returns the refusal or "".
func (s *accessStory) open(user string) func() string {
	stream, err := tikvpb.NewTikvClient(s.As(user).Dial(s.Stores[0].Addr())).BatchCommands(s.ctx)
	require.NoError(s.t, err)
	get := &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawGet{RawGet: &kvrpcpb.RawGetRequest{Context: s.region, Key: []byte("k")}}}
	return func() (refusal string) {
		wait.Passes(s.t, func(t *assert.CollectT) {
			require.NoError(t, stream.Send(&tikvpb.BatchCommandsRequest{RequestIds: []uint64{1}, Requests: []*tikvpb.BatchCommandsRequest_Request{get}}))
			answer, err := stream.Recv()
			require.NoError(t, err)
			require.Nil(t, answer.Responses[0].GetRawGet().RegionError)
			refusal = answer.Responses[0].GetRawGet().Error
		})
		return refusal
	}
}

func TestAccessIsRevokedOnAnOpenStream(t *testing.T) {
	s := startAccessStory(t)
	shop, blog := s.open("shop"), s.open("blog")
	require.Empty(t, shop())
	s.confirmed(s.access.Revoke(s.ctx, outsideGrant("shop")))
	require.Contains(t, shop(), "permission denied")
	require.Empty(t, blog())

	s.confirmed(s.access.Disable(s.ctx))
	require.Empty(t, shop())
	s.confirmed(s.access.Revoke(s.ctx, s.certificate("shop")))
	require.Contains(t, shop(), "permission denied")
	require.Empty(t, blog())
	s.confirmed(s.access.Grant(s.ctx, s.certificate("shop")))
	require.Empty(t, shop())

	s.confirmed(s.access.Enable(s.ctx)) // the revocation of the stores' certificate can be undone too
	hurried, cancel := context.WithCancel(s.ctx)
	defer cancel()
	store := s.certificate(rig.StoreName(0))
	store.Force = true
	go func() { _, _, _ = s.access.Revoke(hurried, store) }() // it waits in vain for the store
	wait.Passes(t, func(t *assert.CollectT) {
		a, _, err := s.access.Show(s.ctx)
		require.NoError(t, err)
		require.NotEmpty(t, a.Revoked)
	})
	s.confirmed(s.access.Grant(s.ctx, store))
	require.Empty(t, blog())
}

func TestAccessOutlivesTheScheduler(t *testing.T) {
	s := startAccessStory(t)
	s.confirmed(s.access.Revoke(s.ctx, s.certificate("shop")))
	require.NoError(t, s.Schedulers[0].Close(s.ctx))
	require.NoError(t, s.Stores[0].Kill(s.ctx))
	s.StartStore(0)
	stream, err := tikvpb.NewTikvClient(s.As("shop").Dial(s.Stores[0].Addr())).BatchCommands(s.ctx)
	require.NoError(t, err)
	_, err = stream.Recv()
	require.ErrorContains(t, err, "is revoked")
	require.Contains(t, s.open("client")(), "permission denied")
	require.Empty(t, s.open("blog")())

	s.cut.Store(true)
	s.ReplaceScheduler()
	shop := pdpb.NewPDClient(s.As("shop").Dial(s.Schedulers[0].Addr()))
	_, err = shop.GetMembers(s.ctx, new(pdpb.GetMembersRequest))
	require.ErrorContains(t, err, "does not know the rights")
	s.cut.Store(false)
	wait.Passes(t, func(c *assert.CollectT) {
		_, err := shop.GetMembers(s.ctx, new(pdpb.GetMembersRequest))
		assert.Error(t, err, "the replacement serves a revoked certificate")
		require.ErrorContains(c, err, "is revoked")
	})
}

func TestAccessNamesAStoreThatIsCutOffOrUnsecured(t *testing.T) {
	s := startAccessStory(t)
	shop, name := s.open("shop"), fmt.Sprint("store ", s.region.Peer.StoreId)
	s.cut.Store(true)
	a, _, err := s.access.Revoke(s.ctx, outsideGrant("shop"))
	require.NoError(t, err)
	require.Equal(t, []string{name}, a.Unconfirmed)
	require.Empty(t, shop())
	s.cut.Store(false)
	s.confirmed(s.access.Show(s.ctx))
	require.Contains(t, shop(), "permission denied")

	require.NoError(t, s.Stores[0].Kill(s.ctx))
	s.StartStore(0, func(c *node.Config) { c.Security.PeerCN = nil })
	wait.Passes(t, func(t *assert.CollectT) {
		_, findings, err := s.api.Findings(s.ctx)
		require.NoError(t, err)
		require.Contains(t, string(findings), name+" lacks TLS or a list of names")
	})
	s.confirmed(s.access.Disable(s.ctx))
	_, _, err = s.access.Enable(s.ctx)
	require.ErrorContains(t, err, "set them on "+name)
}
