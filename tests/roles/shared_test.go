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
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

// The keyspace has a locked key. With its prefix it fills one group of the encoding of bounds.
const prefix, secret = "a/", "s3cr3t"

// secretBound is likewise where a region begins in that keyspace.
const secretBound = "t0ps3c"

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
	t.Run("async commit", c.aStoreEndsAnAsyncCommitForAReader)
	t.Run("audit", c.aCallIsRecordedWithItsUser)
	t.Run("holds", c.holdsBelongToTheirUsers)
	t.Run("safe points", c.noCallEndsSnapshots)
	t.Run("gateway's methods", c.aForwardedNameOpensNoMethod)
	t.Run("gateway's names", c.everyMethodChecksAForwardedName)
	t.Run("gateway's rights", c.aGatewayHasItsCallersRights)
	t.Run("gateway's links", c.aGatewayReportsOnlyItsOwnLinks)
	t.Run("detour", c.aDetourKeepsTheCallersRights)
	t.Run("streams", c.aRevocationEndsStreams)
	t.Run("needed certificates", c.neededCertificatesStay)
	t.Run("unsecured member", c.anUnsecuredMemberIsReported)
}

func startShared(t *testing.T) *shared {
	c := &shared{cluster: startCluster(t)}
	for name, role := range map[string]authority.Role{
		"neighbour": authority.Client, "reader": authority.Client, "writer": authority.Client, "holder": authority.Client,
		"backup": authority.Client, "alice": authority.Admin, "revoked": authority.Scheduler,
	} {
		c.AddCertificate(name, role)
	}
	_, follower := c.leaderAndFollower()
	c.api = admin.NewClient("https://"+c.Addr(rig.SchedulerPort, follower), c.As("alice").HTTP().Do)
	c.access = accessadmin.New(c.api)
	ctx := c.context()
	_, _, err := keyspaceadmin.New(c.api).Create(ctx, keyspaceadmin.CreateRequest{Name: "a", Prefix: []byte(prefix)})
	require.NoError(t, err)
	c.As("admin").Router().Split(prefix + secretBound)
	c.lockSecret()
	_, _, err = c.access.Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{
		{User: "neighbour", Right: "write", Outside: true}, {User: "writer", Right: "write", Keyspace: "a"}, {User: "holder", Right: "hold"},
		{User: "reader", Right: "read", Outside: true}, {User: "reader", Right: "read", Keyspace: "a"}, {User: "client", Right: "hold"},
		{User: "backup", Right: "backup"},
	}})
	require.NoError(t, err)
	_, _, err = c.access.Revoke(ctx, c.BySerial("revoked"))
	require.NoError(t, err)
	rig.WaitEnforced(t, c.access)
	a, _, err := c.access.Enable(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"client"}, a.LockedOut)
	rig.WaitEnforced(t, c.access)
	return c
}

// lockSecret leaves a live transaction that holds the safe point, so that the scheduler knows its key.
func (c *shared) lockSecret() {
	ctx, key := c.context(), []byte(prefix+secret)
	c.now = uint64(time.Now().UnixMilli()) << 18
	c.As("client").Router().AtLeader(string(key), func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
		answer, err := store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
			Context: to, Mutations: []*kvrpcpb.Mutation{{Key: key, Value: key}}, PrimaryLock: key,
			StartVersion: c.ago(190 * time.Minute), LockTtl: uint64((4 * time.Hour).Milliseconds()),
		})
		c.region = to.RegionId
		return failure(err, answer.GetRegionError(), answer.GetErrors()...)
	})
	state, _, err := c.api.RunGC(ctx)
	require.NoError(c.t, err)
	require.EqualValues(c.t, key, state.HeldKey)
}

func (c *shared) ago(d time.Duration) uint64 { return c.now - uint64(d.Milliseconds())<<18 }

func (c *shared) header() *pdpb.RequestHeader {
	return &pdpb.RequestHeader{ClusterId: c.Schedulers[0].ClusterID()}
}

func (c *shared) leaderAndFollower() (leader, follower int) {
	wait.Until(c.t, "a scheduler leads", func() bool {
		leader = slices.IndexFunc(c.Schedulers, (*server.Server).Leading)
		return leader >= 0
	})
	return leader, (leader + 1) % size
}

// forward makes a call through a follower.
func (c *shared) forward(user, method string, req, resp any) error {
	leader, follower := c.leaderAndFollower()
	ctx := metadata.AppendToOutgoingContext(c.context(), "pd-forwarded-host", c.Addr(rig.SchedulerPort, leader))
	return c.As(user).Dial(c.Addr(rig.SchedulerPort, follower)).Invoke(ctx, method, req, resp)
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
		require.ErrorContains(t, hold("backup", owner, 0), "belongs to another user")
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
	ctx := metadata.AppendToOutgoingContext(c.context(), "pd-forwarded-host", c.Addr(rig.SchedulerPort, leader))
	var ends []func()
	for _, i := range []int{leader, follower} {
		stream, err := pdpb.NewPDClient(c.As("writer").Dial(c.Addr(rig.SchedulerPort, i))).Tso(ctx)
		require.NoError(t, err)
		timestamp := func() error {
			_ = stream.Send(&pdpb.TsoRequest{Header: c.header(), Count: 1}) // Recv has the status
			_, err := stream.Recv()
			return err
		}
		require.NoError(t, timestamp())
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.Addr(rig.SchedulerPort, i)+"/pd/api/v1/flotilla/topology/stream", nil)
		require.NoError(t, err)
		watch, err := c.As("writer").HTTP().Do(req)
		require.NoError(t, err)
		defer watch.Body.Close()
		require.Equal(t, http.StatusOK, watch.StatusCode)
		ends = append(ends, func() {
			require.ErrorContains(t, timestamp(), "is revoked")
			_, _ = io.Copy(io.Discard, watch.Body) // it may be cut off
			require.NoError(t, ctx.Err(), "the watch does not end")
		})
	}
	_, _, err := c.access.Revoke(ctx, c.BySerial("writer"))
	require.NoError(t, err)
	rig.WaitEnforced(t, c.access)
	_, err = c.api.Do(ctx, http.MethodPost, "/pd/api/v1/config", map[string]int{"schedule.leader-schedule-limit": 7}, nil) // news for the watchers
	require.NoError(t, err)
	for _, end := range ends {
		end()
	}

	log, _, err := c.api.Events(ctx, admin.EventQuery{Kinds: []string{"access"}, Limit: 1})
	require.NoError(t, err)
	require.Equal(t, "certificate "+c.BySerial("writer").Serials[0]+" is revoked", log.Events[0].Text)
	require.Equal(t, "alice", log.Events[0].User)
}

func (c *shared) aCallIsRecordedWithItsUser(t *testing.T) {
	k, _, err := keyspaceadmin.New(c.api).Create(c.context(), keyspaceadmin.CreateRequest{Name: "b", Kind: "both"})
	require.NoError(t, err)
	disable := &keyspacepb.UpdateKeyspaceStateRequest{Header: c.header(), Id: k.ID, State: keyspacepb.KeyspaceState_DISABLED}
	require.NoError(t, c.forward("alice", "/keyspacepb.Keyspace/UpdateKeyspaceState", disable, new(keyspacepb.UpdateKeyspaceStateResponse)))
	log, _, err := c.api.Events(c.context(), admin.EventQuery{Kinds: []string{"keyspace"}, Limit: 1})
	require.NoError(t, err)
	require.Equal(t, "UpdateKeyspaceState by alice", log.Events[0].Request+" by "+log.Events[0].User)
}

func (c *shared) neededCertificatesStay(t *testing.T) {
	_, _, err := c.access.Revoke(t.Context(), c.BySerial("alice"))
	require.ErrorContains(t, err, "is your own")
	for i := range size {
		_, _, err = c.access.Revoke(t.Context(), c.BySerial(rig.SchedulerName(i)))
		require.ErrorContains(t, err, rig.SchedulerName(i)+" uses certificate")
		_, _, err = c.access.Revoke(t.Context(), c.BySerial(rig.StoreName(i)))
		require.Regexp(t, `would cut off store \d+: `, err)
	}
	old := c.BySerial(rig.SchedulerName(0))
	require.NoError(t, c.Certs.Renew([]string{rig.SchedulerName(0)}, rig.CertificateLife))
	_, _, err = c.access.Revoke(t.Context(), old)
	require.ErrorContains(t, err, "would cut off scheduler "+rig.SchedulerName(0))
}

func (c *shared) anUnsecuredMemberIsReported(t *testing.T) {
	_, follower := c.leaderAndFollower()
	other := (follower + 1) % size
	require.NoError(t, c.Schedulers[other].Close(c.context()))
	_, _, err := c.access.Enable(t.Context())
	require.ErrorContains(t, err, rig.SchedulerName(other))

	c.StartScheduler(other, func(config *server.Config) { config.Security.AdminCN = nil })
	wait.Passes(t, func(t *assert.CollectT) {
		_, findings, err := c.api.Findings(c.t.Context())
		require.NoError(t, err)
		require.Contains(t, string(findings), "scheduler "+rig.SchedulerName(other)+" lacks TLS or a list of names")
		_, _, err = c.access.Enable(c.t.Context())
		require.ErrorContains(t, err, "set them on scheduler "+rig.SchedulerName(other))
	})
}
