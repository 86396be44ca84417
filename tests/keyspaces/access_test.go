package keyspaces

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// accessStory is a scheduler and a store with TLS. Rights are on, and the users shop and blog may
// write the keys outside all keyspaces.
type accessStory struct {
	t      *testing.T
	ctx    context.Context
	certs  authority.Dir
	api    *admin.Client
	access *accessadmin.Client
	region *kvrpcpb.Context
	cut    atomic.Bool // the store cannot reach the scheduler

	memberConfig server.Config
	member       *server.Server
	storeConfig  node.Config
	store        *node.Node
}

func outsideGrant(user string) accessadmin.Request {
	return accessadmin.Request{Grants: []accessadmin.Grant{{User: user, Right: accessadmin.Write, Outside: true}}}
}

func startAccessStory(t *testing.T) *accessStory {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	t.Cleanup(cancel)
	s := &accessStory{t: t, ctx: ctx, certs: authority.Dir(t.TempDir()), memberConfig: server.DefaultConfig(), storeConfig: node.DefaultConfig()}
	require.NoError(t, s.certs.Init(nil, time.Hour))
	offset, err := process.FreeOffset(2)
	require.NoError(t, err)
	m, n := &s.memberConfig, &s.storeConfig
	n.Server.Addr, n.PD.Endpoints = process.Loopback(process.StorePort+offset), []string{process.Loopback(process.StorePort + offset + 1)}
	n.Storage.DataDir, n.Storage.ReserveSpace, n.Server.StatusAddr, n.Security = t.TempDir(), 0, "", s.certs.Config("store")
	n.Storage.MemoryLimit = node.DefaultMemoryLimit(n, 4)
	m.DataDir, m.ClientURLs, m.StatusAddr, m.Security = t.TempDir(), "https://"+n.PD.Endpoints[0], "", s.certs.Config("scheduler")
	m.Replication.MaxReplicas = 1
	s.startMember()
	s.startStore()

	files := s.certs.Config("admin")
	web, err := files.HTTPClient(nil)
	require.NoError(t, err)
	t.Cleanup(web.CloseIdleConnections)
	s.api = admin.NewClient(m.ClientURLs, web.Do)
	s.access = accessadmin.New(s.api)
	pd := pdpb.NewPDClient(s.dial("admin", s.member.Addr()))
	wait.Passes(t, func(t *assert.CollectT) {
		r, err := pd.GetRegion(ctx, &pdpb.GetRegionRequest{Header: &pdpb.RequestHeader{ClusterId: s.member.ClusterID()}})
		require.NoError(t, err)
		require.NotZero(t, r.GetLeader().GetId())
		s.region = &kvrpcpb.Context{RegionId: r.Region.Id, RegionEpoch: r.Region.RegionEpoch, Peer: r.Leader}
	})
	for _, user := range []string{"shop", "blog"} {
		require.NoError(t, s.certs.Add(user, authority.Client, nil, time.Hour))
		s.confirmed(s.access.Grant(ctx, outsideGrant(user)))
	}
	s.confirmed(s.access.Enable(ctx))
	return s
}

func (s *accessStory) startMember() {
	m, err := server.Start(s.ctx, server.Options{Config: s.memberConfig, Host: server.Host{NoSync: true}})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = m.Close(s.ctx) })
	s.member = m
}

func (s *accessStory) startStore() {
	n, err := node.Start(s.ctx, node.Options{Config: s.storeConfig, Host: node.Host{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		return cuttableConn{conn, &s.cut}, err
	}}})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = n.Kill(s.ctx) })
	s.store = n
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
	wait.Passes(s.t, func(t *assert.CollectT) {
		a, _, err := s.access.Show(s.ctx)
		require.NoError(t, err)
		require.Empty(t, a.Unconfirmed)
	})
}

func (s *accessStory) certificate(user string) accessadmin.Request {
	all, err := security.ReadCertificates(s.certs.Config(user).CertPath)
	require.NoError(s.t, err)
	return accessadmin.Request{Serials: []string{fmt.Sprintf("serial=00%X", all[0].SerialNumber)}}
}

func (s *accessStory) dial(user, addr string) *grpc.ClientConn {
	files := s.certs.Config(user)
	creds, err := files.Credentials(nil)
	require.NoError(s.t, err)
	conn, err := network.Dial(addr, grpc.WithTransportCredentials(creds))
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// open opens one stream to the store. The result reads a key on it, and returns the refusal or "".
func (s *accessStory) open(user string) func() string {
	stream, err := tikvpb.NewTikvClient(s.dial(user, s.store.Addr())).BatchCommands(s.ctx)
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
	store := s.certificate("store")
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
	require.NoError(t, s.member.Close(s.ctx))
	require.NoError(t, s.store.Kill(s.ctx))
	s.startStore()
	stream, err := tikvpb.NewTikvClient(s.dial("shop", s.store.Addr())).BatchCommands(s.ctx)
	require.NoError(t, err)
	_, err = stream.Recv()
	require.ErrorContains(t, err, "is revoked")
	require.Contains(t, s.open("client")(), "permission denied")
	require.Empty(t, s.open("blog")())

	s.cut.Store(true)
	s.memberConfig.DataDir, s.memberConfig.RecoverClusterID = t.TempDir(), s.member.ClusterID()
	s.startMember()
	shop := pdpb.NewPDClient(s.dial("shop", s.member.Addr()))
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

	require.NoError(t, s.store.Kill(s.ctx))
	s.storeConfig.Security.PeerCN = nil
	s.startStore()
	wait.Passes(t, func(t *assert.CollectT) {
		_, findings, err := s.api.Findings(s.ctx)
		require.NoError(t, err)
		require.Contains(t, string(findings), name+" lacks TLS or a list of names")
	})
	s.confirmed(s.access.Disable(s.ctx))
	_, _, err = s.access.Enable(s.ctx)
	require.ErrorContains(t, err, "set them on "+name)
}
