package roles

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/keyspacepb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// The keyspace has a locked key. With its prefix it fills one group of the encoding of bounds.
const prefix, secret = "a/", "s3cr3t"

// shared is a cluster with a keyspace, whose rights are on.
type shared struct {
	*cluster
	api    *admin.Client // calls a follower as the administrator alice
	access *accessadmin.Client
	now    uint64
	region uint64 // of the secret
}

func TestRights(t *testing.T) {
	t.Parallel()
	c := startShared(t)
	t.Run("table", c.everyUserTriesEverything)
	t.Run("other ports", c.otherPortsRefuseARevokedCertificate)
	t.Run("replicas", c.everyReplicaFollowsAGrant)
	t.Run("audit", c.aCallIsRecordedWithItsUser)
	t.Run("holds", c.holdsBelongToTheirUsers)
	t.Run("safe points", c.noCallEndsSnapshots)
	t.Run("gateway's methods", c.aForwardedNameOpensNoMethod)
	t.Run("gateway's names", c.everyMethodChecksAForwardedName)
	t.Run("gateway's rights", c.aGatewayHasItsCallersRights)
	t.Run("streams", c.aRevocationEndsStreams)
	t.Run("needed certificates", c.neededCertificatesStay)
	t.Run("unsecured member", c.anUnsecuredMemberIsReported)
}

func startShared(t *testing.T) *shared {
	c := &shared{cluster: startCluster(t)}
	for name, role := range map[string]authority.Role{
		"neighbour": authority.Client, "reader": authority.Client, "writer": authority.Client, "holder": authority.Client,
		"alice": authority.Admin, "revoked": authority.Scheduler,
	} {
		require.NoError(t, c.certs.Add(name, role, nil, life))
	}
	_, follower := c.leaderAndFollower()
	c.api = admin.NewClient("https://"+c.addr(memberPort, follower), c.web("alice").Do)
	c.access = accessadmin.New(c.api)
	ctx := c.context()
	_, _, err := keyspaceadmin.New(c.api).Create(ctx, keyspaceadmin.CreateRequest{Name: "a", Prefix: []byte(prefix)})
	require.NoError(t, err)
	c.lockSecret()
	_, _, err = c.access.Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{
		{User: "neighbour", Right: "write", Outside: true}, {User: "writer", Right: "write", Keyspace: "a"}, {User: "holder", Right: "hold"},
		{User: "reader", Right: "read", Outside: true}, {User: "reader", Right: "read", Keyspace: "a"}, {User: "client", Right: "hold"},
	}})
	require.NoError(t, err)
	_, _, err = c.access.Revoke(ctx, c.certificate("revoked"))
	require.NoError(t, err)
	c.awaitConfirmed(t)
	a, _, err := c.access.Enable(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"client"}, a.LockedOut)
	c.awaitConfirmed(t)
	return c
}

// lockSecret leaves a live transaction that holds the safe point, so that the scheduler knows its key.
func (c *shared) lockSecret() {
	ctx, files, key := c.context(), c.certs.Config("client"), []byte(prefix+secret)
	s, err := scheduler.New(ctx, c.endpoints(), scheduler.Options{TLS: &files})
	require.NoError(c.t, err)
	defer s.Close()
	c.now = uint64(time.Now().UnixMilli()) << 18
	wait.Passes(c.t, func(t *assert.CollectT) {
		r, err := s.GetRegion(ctx, mvcc.EncodeKey(key))
		require.NoError(t, err)
		require.True(t, r != nil && r.Leader != nil, "the region has no leader")
		store, err := s.GetStore(ctx, r.Leader.StoreId)
		require.NoError(t, err)
		answer, err := tikvpb.NewTikvClient(c.as("client").dial(c.t, store.Address)).KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
			Context:   &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader},
			Mutations: []*kvrpcpb.Mutation{{Key: key, Value: key}}, PrimaryLock: key,
			StartVersion: c.ago(190 * time.Minute), LockTtl: uint64((4 * time.Hour).Milliseconds()),
		})
		require.NoError(t, failure(err, answer.GetRegionError(), answer.GetErrors()...))
		c.region = r.Meta.Id
	})
	state, _, err := c.api.RunGC(ctx)
	require.NoError(c.t, err)
	require.EqualValues(c.t, key, state.HeldKey)
}

func (c *shared) ago(d time.Duration) uint64 { return c.now - uint64(d.Milliseconds())<<18 }

func (c *shared) header() *pdpb.RequestHeader {
	return &pdpb.RequestHeader{ClusterId: c.members[0].ClusterID()}
}

func (c *shared) leaderAndFollower() (leader, follower int) {
	wait.Until(c.t, "a scheduler leads", func() bool {
		leader = slices.IndexFunc(c.members[:], (*server.Server).Leading)
		return leader >= 0
	})
	return leader, (leader + 1) % size
}

func (c *shared) as(user string) caller {
	files := c.certs.Config(user)
	config, err := files.HTTPClientConfig()
	require.NoError(c.t, err)
	return caller{tls: config}
}

func (c *shared) web(user string) *http.Client {
	web := network.HTTPClient(c.as(user).tls)
	c.t.Cleanup(web.CloseIdleConnections)
	return web
}

func (c *shared) certificate(name string) accessadmin.Request {
	all, err := security.ReadCertificates(c.certs.Config(name).CertPath)
	require.NoError(c.t, err)
	return accessadmin.Request{Serials: []string{all[0].SerialNumber.Text(16)}}
}

func (c *shared) awaitConfirmed(t *testing.T) {
	wait.Passes(t, func(t *assert.CollectT) {
		a, _, err := c.access.Show(c.t.Context())
		require.NoError(t, err)
		require.Empty(t, a.Unconfirmed)
	})
}

// forward makes a call through a follower.
func (c *shared) forward(user, method string, req, resp any) error {
	leader, follower := c.leaderAndFollower()
	ctx := metadata.AppendToOutgoingContext(c.context(), "pd-forwarded-host", c.addr(memberPort, leader))
	return c.as(user).dial(c.t, c.addr(memberPort, follower)).Invoke(ctx, method, req, resp)
}

func (c *shared) holdsBelongToTheirUsers(t *testing.T) {
	hold := func(user, name string, ttl int64) error {
		return c.forward(user, "/pdpb.PD/UpdateServiceGCSafePoint",
			&pdpb.UpdateServiceGCSafePointRequest{Header: c.header(), ServiceId: []byte(name), SafePoint: c.now, TTL: ttl}, new(pdpb.UpdateServiceGCSafePointResponse))
	}
	for _, owner := range []string{"client", "alice"} {
		require.NoError(t, hold(owner, owner, 600))
		require.ErrorContains(t, hold("holder", owner, 1), "belongs to another user")
		require.ErrorContains(t, hold("holder", owner, 0), "belongs to another user")
		require.ErrorContains(t, c.forward("holder", gcpb.DeleteGCBarrier, &gcpb.BarrierRequest{Header: c.header(), ID: owner}, new(gcpb.BarrierResponse)), "another user")
		require.NoError(t, hold(owner, owner, 700))
		require.NoError(t, hold("alice", owner, 0))
	}
	for id, user := range []string{"client", "holder"} { // each keyspace has names of its own
		scope, state := &gcpb.Scope{KeyspaceID: uint32(id + 5)}, new(gcpb.StateResponse)
		require.NoError(t, c.forward(user, gcpb.SetGCBarrier, &gcpb.BarrierRequest{Header: c.header(), Scope: scope, ID: "job", Timestamp: c.now, TTLSeconds: 600}, new(gcpb.BarrierResponse)))
		require.NoError(t, c.forward(user, gcpb.GetGCState, &gcpb.StateRequest{Header: c.header(), Scope: scope}, state))
		require.Equal(t, scope.KeyspaceID, state.State.Scope.KeyspaceID)
		require.Len(t, state.State.Barriers, 1)
		require.Equal(t, "job", state.State.Barriers[0].ID)
	}
}

func (c *shared) noCallEndsSnapshots(t *testing.T) {
	h := c.header()
	advance := &gcpb.AdvanceRequest{Header: h, Scope: new(gcpb.Scope), Target: c.now}
	for method, req := range map[string]any{
		"/pdpb.PD/UpdateGCSafePoint":        &pdpb.UpdateGCSafePointRequest{Header: h, SafePoint: c.now},
		"/pdpb.PD/UpdateGCSafePointV2":      &pdpb.UpdateGCSafePointV2Request{Header: h, SafePoint: c.now},
		"/pdpb.PD/UpdateServiceGCSafePoint": &pdpb.UpdateServiceGCSafePointRequest{Header: h, ServiceId: []byte("gc_worker"), SafePoint: c.now, TTL: 1<<63 - 1},
		"/pdpb.PD/UpdateServiceSafePointV2": &pdpb.UpdateServiceSafePointV2Request{Header: h, ServiceId: []byte("gc_worker"), SafePoint: c.now, Ttl: 1<<63 - 1},
		gcpb.AdvanceTxnSafePoint:            advance,
		gcpb.AdvanceGCSafePoint:             advance,
	} {
		resp := new(pdpb.PutClusterConfigResponse) // it has only the header
		require.NoError(t, c.forward("neighbour", method, req, resp), method)
		require.Nil(t, resp.Header.Error, method)
	}
	put := &etcdserverpb.PutRequest{Key: []byte("/tidb/store/gcworker/saved_safe_point"), Value: strconv.AppendUint(nil, c.now, 10)}
	require.NoError(t, c.forward("neighbour", etcdserverpb.KV_Put_FullMethodName, put, new(etcdserverpb.PutResponse)))

	state, _, err := c.api.GC(t.Context())
	require.NoError(t, err)
	require.GreaterOrEqual(t, state.Now.Time.Sub(state.TxnSafePoint.Time), 3*time.Hour)
	require.GreaterOrEqual(t, state.GCSafePoint.Timestamp, c.ago(3*time.Hour))
	require.Less(t, state.CollectPoint.Timestamp, c.ago(190*time.Minute), "the lock that the caller cannot see is still there")
}

func (c *shared) aRevocationEndsStreams(t *testing.T) {
	leader, follower := c.leaderAndFollower()
	ctx := metadata.AppendToOutgoingContext(c.context(), "pd-forwarded-host", c.addr(memberPort, leader))
	var ends []func()
	for _, i := range []int{leader, follower} {
		stream, err := pdpb.NewPDClient(c.as("writer").dial(t, c.addr(memberPort, i))).Tso(ctx)
		require.NoError(t, err)
		timestamp := func() error {
			_ = stream.Send(&pdpb.TsoRequest{Header: c.header(), Count: 1}) // Recv has the status
			_, err := stream.Recv()
			return err
		}
		require.NoError(t, timestamp())
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.addr(memberPort, i)+"/pd/api/v1/flotilla/topology/stream", nil)
		require.NoError(t, err)
		watch, err := c.web("writer").Do(req)
		require.NoError(t, err)
		defer watch.Body.Close()
		require.Equal(t, http.StatusOK, watch.StatusCode)
		ends = append(ends, func() {
			require.ErrorContains(t, timestamp(), "is revoked")
			_, _ = io.Copy(io.Discard, watch.Body) // it may be cut off
			require.NoError(t, ctx.Err(), "the watch does not end")
		})
	}
	_, _, err := c.access.Revoke(ctx, c.certificate("writer"))
	require.NoError(t, err)
	c.awaitConfirmed(t)
	_, err = c.api.Do(ctx, http.MethodPost, "/pd/api/v1/config", map[string]int{"schedule.leader-schedule-limit": 7}, nil) // news for the watchers
	require.NoError(t, err)
	for _, end := range ends {
		end()
	}

	log, _, err := c.api.Events(ctx, admin.EventQuery{Kinds: []string{"access"}, Limit: 1})
	require.NoError(t, err)
	require.Equal(t, "certificate "+c.certificate("writer").Serials[0]+" is revoked", log.Events[0].Text)
	require.Equal(t, "alice", log.Events[0].User)
}

func (c *shared) aCallIsRecordedWithItsUser(t *testing.T) {
	k, _, err := keyspaceadmin.New(c.api).Create(c.context(), keyspaceadmin.CreateRequest{Name: "b"})
	require.NoError(t, err)
	disable := &keyspacepb.UpdateKeyspaceStateRequest{Header: c.header(), Id: k.ID, State: keyspacepb.KeyspaceState_DISABLED}
	require.NoError(t, c.forward("alice", "/keyspacepb.Keyspace/UpdateKeyspaceState", disable, new(keyspacepb.UpdateKeyspaceStateResponse)))
	log, _, err := c.api.Events(c.context(), admin.EventQuery{Kinds: []string{"keyspace"}, Limit: 1})
	require.NoError(t, err)
	require.Equal(t, "UpdateKeyspaceState by alice", log.Events[0].Request+" by "+log.Events[0].User)
}

func (c *shared) neededCertificatesStay(t *testing.T) {
	_, _, err := c.access.Revoke(t.Context(), c.certificate("alice"))
	require.ErrorContains(t, err, "is your own")
	for i := range size {
		_, _, err = c.access.Revoke(t.Context(), c.certificate(memberName(i)))
		require.ErrorContains(t, err, memberName(i)+" uses certificate")
		_, _, err = c.access.Revoke(t.Context(), c.certificate(storeName(i)))
		require.Regexp(t, `would cut off store \d+: `, err)
	}
	old := c.certificate(memberName(0))
	require.NoError(t, c.certs.Renew([]string{memberName(0)}, life))
	_, _, err = c.access.Revoke(t.Context(), old)
	require.ErrorContains(t, err, "would cut off scheduler "+memberName(0))
}

func (c *shared) anUnsecuredMemberIsReported(t *testing.T) {
	_, follower := c.leaderAndFollower()
	other := (follower + 1) % size
	require.NoError(t, c.members[other].Close(c.context()))
	_, _, err := c.access.Enable(t.Context())
	require.ErrorContains(t, err, memberName(other))

	c.startMember(other, func(s *security.TLS) { s.AdminCN = nil })
	wait.Passes(t, func(t *assert.CollectT) {
		_, findings, err := c.api.Findings(c.t.Context())
		require.NoError(t, err)
		require.Contains(t, string(findings), "scheduler "+memberName(other)+" lacks TLS or a list of names")
		_, _, err = c.access.Enable(c.t.Context())
		require.ErrorContains(t, err, "set them on scheduler "+memberName(other))
	})
}
