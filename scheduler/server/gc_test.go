//lint:file-ignore SA1019 the deprecated calls are what many clients use

package server_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// gcRig makes the calls of garbage collection. Its methods return the text of a refusal.
type gcRig struct {
	*rig
	t    *testing.T
	conn *grpc.ClientConn
}

func newGCRig(t *testing.T, c server.Config) *gcRig {
	r := newRig(t, c)
	return &gcRig{r, t, dial(t, r.Addr())}
}

func (r *gcRig) call(method string, req, resp any) {
	r.t.Helper()
	require.NoError(r.t, r.conn.Invoke(r.t.Context(), method, req, resp))
}

func (r *gcRig) state() *gcpb.State {
	resp := new(gcpb.StateResponse)
	r.call(gcpb.GetGCState, &gcpb.StateRequest{Header: r.header}, resp)
	require.Nil(r.t, resp.Header.Error)
	return resp.State
}

func (r *gcRig) barrier(name string, at uint64, ttl int64) string {
	resp := new(gcpb.BarrierResponse)
	r.call(gcpb.SetGCBarrier, &gcpb.BarrierRequest{Header: r.header, ID: name, Timestamp: at, TTLSeconds: ttl}, resp)
	return resp.Header.GetError().GetMessage()
}

func (r *gcRig) advance(method string, target uint64) (*gcpb.AdvanceResponse, string) {
	resp := new(gcpb.AdvanceResponse)
	r.call(method, &gcpb.AdvanceRequest{Header: r.header, Scope: &gcpb.Scope{KeyspaceID: gcpb.NullKeyspace}, Target: target}, resp)
	return resp, resp.Header.GetError().GetMessage()
}

func (r *gcRig) service(name string, at uint64, ttl int64) (lowest, refusal string) {
	resp, err := r.pd.UpdateServiceGCSafePoint(r.t.Context(), &pdpb.UpdateServiceGCSafePointRequest{Header: r.header, ServiceId: []byte(name), SafePoint: at, TTL: ttl})
	require.Nil(r.t, resp.GetHeader().GetError(), "clients of 2022 do not read it")
	return fmt.Sprintf("%s %d", resp.GetServiceId(), resp.GetMinSafePoint()), status.Convert(err).Message()
}

func putSafePoint(t *testing.T, conn *grpc.ClientConn, value uint64) error {
	return second(etcdserverpb.NewKVClient(conn).Put(t.Context(), &etcdserverpb.PutRequest{Key: []byte(storage.SafePointPath), Value: fmt.Append(nil, value)}))
}

func publishedSafePoint(t *testing.T, conn *grpc.ClientConn) uint64 {
	var resp *etcdserverpb.RangeResponse
	wait.Passes(t, func(c *assert.CollectT) { // a read fails during an election
		var err error
		resp, err = etcdserverpb.NewKVClient(conn).Range(t.Context(), &etcdserverpb.RangeRequest{Key: []byte(storage.SafePointPath)})
		require.NoError(c, err)
	})
	n, err := strconv.ParseUint(string(resp.Kvs[0].Value), 10, 64)
	require.NoError(t, err)
	return n
}

// That needs a timestamp before the term has opened.
func TestANewLeaderAdoptsASafePointThatAClientHasWritten(t *testing.T) {
	c := config(t.TempDir())
	r := newGCRig(t, c)
	r.bootstrap(t)
	require.NoError(t, second(server.Database(r.Server).Put(t.Context(), storage.SafePointPath, "42")))
	stop(t, r.Server)
	require.EqualValues(t, 42, newGCRig(t, c).state().TxnSafePoint)
}

// Five calls and the etcd key move one transaction safe point, and each stops at a hold.
func TestTheSafePointIsOneDatum(t *testing.T) {
	c := config(t.TempDir())
	r := newGCRig(t, c)
	require.Zero(t, r.state().TxnSafePoint, "clients start before the bootstrap")
	r.bootstrap(t)
	is := func(want uint64) {
		t.Helper()
		require.Equal(t, []uint64{want, want}, []uint64{r.state().TxnSafePoint, publishedSafePoint(t, r.conn)})
	}
	update := func(target uint64) uint64 {
		resp, err := r.pd.UpdateGCSafePoint(t.Context(), &pdpb.UpdateGCSafePointRequest{Header: r.header, SafePoint: target})
		require.NoError(t, err)
		return resp.NewSafePoint
	}
	require.NoError(t, putSafePoint(t, r.conn, 10))
	is(10)
	require.EqualValues(t, 20, update(20))
	require.EqualValues(t, 20, update(15))
	is(20)
	lowest, _ := r.service("gc_worker", 30, math.MaxInt64)
	require.Equal(t, "gc_worker 30", lowest)
	is(30)
	lowest, refusal := r.service("late", 29, 60)
	require.Equal(t, "gc_worker 30", lowest+refusal)
	require.Empty(t, r.state().Barriers)

	r.service("backup", 50, math.MaxInt64)
	require.ErrorContains(t, putSafePoint(t, r.conn, 60), `would pass service safe point "backup"`)
	require.ErrorContains(t, putSafePoint(t, r.conn, 29), "never goes back")
	resp, _ := r.advance(gcpb.AdvanceTxnSafePoint, 60)
	require.Equal(t, []uint64{30, 50}, []uint64{resp.Old, resp.New})
	require.Contains(t, resp.Blocker, "backup")
	_, refusal = r.advance(gcpb.AdvanceGCSafePoint, 51)
	require.Contains(t, refusal, "after the transaction safe point")
	require.EqualValues(t, 50, update(60))
	lowest, _ = r.service("gc_worker", 60, math.MaxInt64)
	require.Equal(t, "backup 50", lowest)

	stop(t, r.Server)
	r = newGCRig(t, c)
	is(50)
	require.EqualValues(t, math.MaxInt64, r.state().Barriers[0].TTLSeconds)
	r.service("backup", math.MaxUint64, 0)
	require.EqualValues(t, 60, update(60))
	got, err := r.pd.GetGCSafePoint(t.Context(), &pdpb.GetGCSafePointRequest{Header: r.header})
	require.NoError(t, err)
	require.Equal(t, []uint64{60, 0}, []uint64{got.SafePoint, gcpb.CollectPointOf(got.XXX_unrecognized)}, "nobody has ended the locks")
}

func TestGCRefusals(t *testing.T) {
	r := newGCRig(t, config(t.TempDir()))
	require.Contains(t, r.barrier("b", 1, 1), "not bootstrapped")
	r.bootstrap(t)
	future := safepoint.Timestamp(time.Now().Add(time.Hour))
	text := func(_ any, refusal string) string { return refusal }
	for _, c := range [][2]string{
		{text(r.advance(gcpb.AdvanceTxnSafePoint, future)), "in the future"},
		{text(r.advance(gcpb.AdvanceTxnSafePoint, math.MaxUint64)), "in the future"},
		{text(r.service("gc_worker", future, math.MaxInt64)), "in the future"},
		{text(r.service("gc_worker", 1, 60)), "neither expires nor can be removed"},
		{text(r.service("gc_worker", 1, 0)), "neither expires nor can be removed"},
		{text(r.service("\xff", 1, 60)), "not printable"},
		{putSafePoint(t, r.conn, future).Error(), "in the future"},
		{r.barrier("b", future, 1), "in the future"},
		{r.barrier("b", 1, 0), "positive time to live"},
		{r.barrier("b", 1, math.MinInt64), "positive time to live"},
		{r.barrier("", 1, 1), "1 to 256 bytes"},
		{r.barrier(strings.Repeat("n", 257), 1, 1), "1 to 256 bytes"},
		{r.barrier("gc_worker", 1, 1), "reserved"},
	} {
		require.Contains(t, c[0], c[1])
	}
	for i := range safepoint.MaxHolds {
		require.Empty(t, r.barrier(fmt.Sprint(i), 1, 3600))
	}
	require.Contains(t, r.barrier("one more", 1, 3600), "the limit")
	require.Empty(t, r.barrier("0", 2, 3600), "renewal needs no room")
	require.Zero(t, r.state().TxnSafePoint)

	ask := func(header *pdpb.RequestHeader, pairs ...string) codes.Code {
		ctx := metadata.AppendToOutgoingContext(t.Context(), pairs...)
		return status.Code(r.conn.Invoke(ctx, gcpb.GetGCState, &gcpb.StateRequest{Header: header}, new(gcpb.StateResponse)))
	}
	require.Equal(t, codes.InvalidArgument, ask(nil))
	require.Equal(t, codes.FailedPrecondition, ask(&pdpb.RequestHeader{ClusterId: 1}))
	require.Equal(t, codes.Unavailable, ask(r.header, "pd-forwarded-host", "http://127.0.0.1:1"), "the interceptors apply")
}

func TestEveryMemberAcceptsTheSafePoint(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	var conns []*grpc.ClientConn
	_, endpoints := startAll(t, three(t))
	for _, addr := range endpoints {
		conns = append(conns, dial(t, addr))
	}
	for i, conn := range conns {
		wait.Until(t, "the safe point is accepted", func() bool { return putSafePoint(t, conn, uint64(10+i)) == nil })
		require.EqualValues(t, 10+i, publishedSafePoint(t, conn))
		require.Error(t, putSafePoint(t, conn, 1))
	}
}
