//lint:file-ignore SA1019 the deprecated calls are what many clients use

package server_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/meta_storagepb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func dialPD(t *testing.T, addr string) pdpb.PDClient {
	t.Helper()
	return pdpb.NewPDClient(dial(t, addr, grpc.WithDefaultCallOptions(codec.CallOption())))
}

// exchange sends a stream's first request and gives its answer. A server may have ended
// the stream by then: Send says no more than io.EOF, and Recv says why.
func exchange[Request, Response any](stream interface {
	Send(Request) error
	Recv() (Response, error)
}, request Request) (response Response, err error) {
	if err := stream.Send(request); err != nil && !errors.Is(err, io.EOF) {
		return response, err
	}
	return stream.Recv()
}

// unary are all calls that want a header, by name.
func unary(r *rig) map[string]func(context.Context, *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
	type call = func(context.Context, *pdpb.RequestHeader) (*pdpb.ResponseHeader, error)
	return map[string]call{
		"AllocID": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.AllocID(ctx, &pdpb.AllocIDRequest{Header: h})
			return resp.GetHeader(), err
		},
		"IsBootstrapped": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.IsBootstrapped(ctx, &pdpb.IsBootstrappedRequest{Header: h})
			return resp.GetHeader(), err
		},
		"Bootstrap": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.Bootstrap(ctx, &pdpb.BootstrapRequest{Header: h})
			return resp.GetHeader(), err
		},
		"PutStore": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.PutStore(ctx, &pdpb.PutStoreRequest{Header: h})
			return resp.GetHeader(), err
		},
		"GetStore": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.GetStore(ctx, &pdpb.GetStoreRequest{Header: h})
			return resp.GetHeader(), err
		},
		"GetAllStores": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.GetAllStores(ctx, &pdpb.GetAllStoresRequest{Header: h})
			return resp.GetHeader(), err
		},
		"GetClusterConfig": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.GetClusterConfig(ctx, &pdpb.GetClusterConfigRequest{Header: h})
			return resp.GetHeader(), err
		},
		"StoreHeartbeat": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.StoreHeartbeat(ctx, &pdpb.StoreHeartbeatRequest{Header: h})
			return resp.GetHeader(), err
		},
		"GetRegion": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.GetRegion(ctx, &pdpb.GetRegionRequest{Header: h})
			return resp.GetHeader(), err
		},
		"GetPrevRegion": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.GetPrevRegion(ctx, &pdpb.GetRegionRequest{Header: h})
			return resp.GetHeader(), err
		},
		"GetRegionByID": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.GetRegionByID(ctx, &pdpb.GetRegionByIDRequest{Header: h})
			return resp.GetHeader(), err
		},
		"ScanRegions": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.ScanRegions(ctx, &pdpb.ScanRegionsRequest{Header: h})
			return resp.GetHeader(), err
		},
		"BatchScanRegions": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.BatchScanRegions(ctx, &pdpb.BatchScanRegionsRequest{Header: h})
			return resp.GetHeader(), err
		},
		"GetGCSafePoint": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.GetGCSafePoint(ctx, &pdpb.GetGCSafePointRequest{Header: h})
			return resp.GetHeader(), err
		},
		"AskSplit": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.AskSplit(ctx, &pdpb.AskSplitRequest{Header: h})
			return resp.GetHeader(), err
		},
		"ReportSplit": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.ReportSplit(ctx, &pdpb.ReportSplitRequest{Header: h})
			return resp.GetHeader(), err
		},
		"AskBatchSplit": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.AskBatchSplit(ctx, &pdpb.AskBatchSplitRequest{Header: h})
			return resp.GetHeader(), err
		},
		"ReportBatchSplit": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.ReportBatchSplit(ctx, &pdpb.ReportBatchSplitRequest{Header: h})
			return resp.GetHeader(), err
		},
		"GetOperator": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.GetOperator(ctx, &pdpb.GetOperatorRequest{Header: h})
			return resp.GetHeader(), err
		},
		"ScatterRegion": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.ScatterRegion(ctx, &pdpb.ScatterRegionRequest{Header: h})
			return resp.GetHeader(), err
		},
		"SplitRegions": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.SplitRegions(ctx, &pdpb.SplitRegionsRequest{Header: h})
			return resp.GetHeader(), err
		},
		"SplitAndScatterRegions": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			resp, err := r.pd.SplitAndScatterRegions(ctx, &pdpb.SplitAndScatterRegionsRequest{Header: h})
			return resp.GetHeader(), err
		},
		"QueryRegion": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			stream, err := r.pd.QueryRegion(ctx)
			if err != nil {
				return nil, err
			}
			resp, err := exchange(stream, &pdpb.QueryRegionRequest{Header: h})
			return resp.GetHeader(), err
		},
		"Tso": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			stream, err := r.pd.Tso(ctx)
			if err != nil {
				return nil, err
			}
			resp, err := exchange(stream, &pdpb.TsoRequest{Header: h, Count: 1})
			return resp.GetHeader(), err
		},
		"RegionHeartbeat": func(ctx context.Context, h *pdpb.RequestHeader) (*pdpb.ResponseHeader, error) {
			stream, err := r.pd.RegionHeartbeat(ctx)
			if err != nil {
				return nil, err
			}
			resp, err := exchange(stream, &pdpb.RegionHeartbeatRequest{Header: h})
			return resp.GetHeader(), err
		},
	}
}

func TestEveryCallWantsItsCluster(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	for name, call := range unary(r) {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := call(ctx, nil)
			require.Equal(t, codes.InvalidArgument, status.Code(err), err)
			for _, id := range []uint64{0, r.ClusterID() + 1} {
				_, err = call(ctx, &pdpb.RequestHeader{ClusterId: id})
				require.Equal(t, codes.FailedPrecondition, status.Code(err), err)
				require.ErrorContains(t, err, "mismatch cluster id, need ")
			}
			forwarded := metadata.AppendToOutgoingContext(ctx, "pd-forwarded-host", "127.0.0.1:1")
			_, err = call(forwarded, r.header)
			require.ErrorContains(t, err, "is no member")
			for _, own := range []string{r.Addr(), "http://" + r.Addr(), ""} {
				named := metadata.AppendToOutgoingContext(ctx, "pd-forwarded-host", own)
				_, err = call(named, r.header)
				require.NotContains(t, status.Convert(err).Message(), "is no member", "a client named the very member it talks to: %q", own)
			}
		})
	}
}

// Before the bootstrap clients are told so, and stores can do what leads to it.
func TestBeforeTheBootstrap(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	early := map[string]bool{"AllocID": true, "IsBootstrapped": true, "GetAllStores": true, "GetClusterConfig": true, "Tso": true}
	own := map[string]bool{"Bootstrap": true, "PutStore": true, "GetStore": true, "StoreHeartbeat": true, "RegionHeartbeat": true,
		"AskSplit": true, "ReportSplit": true, "AskBatchSplit": true, "ReportBatchSplit": true}
	for name, call := range unary(r) {
		header, err := call(t.Context(), r.header)
		require.NoError(t, err, name)
		require.Equal(t, r.ClusterID(), header.ClusterId)
		switch {
		case early[name]:
			require.Nil(t, header.Error, name)
		case own[name]:
			require.Equal(t, pdpb.ErrorType_UNKNOWN, header.Error.Type, name)
		default:
			require.Equal(t, pdpb.ErrorType_NOT_BOOTSTRAPPED, header.Error.GetType(), name)
		}
	}
	conf, err := r.pd.GetClusterConfig(t.Context(), &pdpb.GetClusterConfigRequest{Header: r.header})
	require.NoError(t, err)
	require.Equal(t, uint32(3), conf.Cluster.MaxPeerCount)
	beat, err := r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: &pdpb.StoreStats{StoreId: 1}})
	require.NoError(t, err)
	require.Equal(t, pdpb.ErrorType_NOT_BOOTSTRAPPED, beat.Header.Error.Type)
}

func TestMembersAreDialable(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	resp, err := r.pd.GetMembers(t.Context(), &pdpb.GetMembersRequest{})
	require.NoError(t, err)
	require.Equal(t, r.ClusterID(), resp.Header.ClusterId)
	require.Len(t, resp.Members, 1)
	require.Equal(t, []string{"http://" + r.Addr()}, resp.Leader.ClientUrls)
	require.Equal(t, resp.Members[0], resp.Leader)
	require.Equal(t, resp.Leader, resp.EtcdLeader)
	info, err := r.pd.GetClusterInfo(t.Context(), &pdpb.GetClusterInfoRequest{})
	require.NoError(t, err)
	require.Equal(t, []pdpb.ServiceMode{pdpb.ServiceMode_PD_SVC_MODE}, info.ServiceModes)
}

func TestTimestampStream(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	stream, err := r.pd.Tso(t.Context())
	require.NoError(t, err)
	var last uint64
	for i := range 500 {
		count := uint32(1 + i%10_000)
		asked := time.Now()
		require.NoError(t, stream.Send(&pdpb.TsoRequest{Header: r.header, Count: count, DcLocation: "global"}))
		resp, err := stream.Recv()
		require.NoError(t, err)
		require.Nil(t, resp.Header.Error)
		require.Equal(t, count, resp.Count)
		require.Zero(t, resp.Timestamp.SuffixBits)
		require.Less(t, resp.Timestamp.Logical, int64(1<<18))
		now := uint64(resp.Timestamp.Physical)<<18 | uint64(resp.Timestamp.Logical)
		require.Greater(t, now-uint64(count)+1, last)
		last = now
		require.WithinRange(t, time.UnixMilli(resp.Timestamp.Physical), asked.Add(-3*time.Second), time.Now().Add(3*time.Second))
	}
	for _, count := range []uint32{0, 1 << 18, 10_000_000} {
		stream, err := r.pd.Tso(t.Context())
		require.NoError(t, err)
		require.NoError(t, stream.Send(&pdpb.TsoRequest{Header: r.header, Count: count}))
		_, err = stream.Recv()
		require.Equal(t, codes.InvalidArgument, status.Code(err), count)
	}
}

func TestLookUps(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	region := r.bootstrap(t)
	got, err := r.pd.GetRegion(t.Context(), &pdpb.GetRegionRequest{Header: r.header, RegionKey: []byte{0, 0xff}})
	require.NoError(t, err)
	require.Equal(t, region, got.Region)
	require.Nil(t, got.Leader, "nobody has reported")
	scan, err := r.pd.ScanRegions(t.Context(), &pdpb.ScanRegionsRequest{Header: r.header})
	require.NoError(t, err)
	require.Equal(t, &metapb.Peer{}, scan.Regions[0].Leader)

	r.split(t, region, "d", "m")
	at := func(key string) uint64 {
		resp, err := r.pd.GetRegion(t.Context(), &pdpb.GetRegionRequest{Header: r.header, RegionKey: []byte(key)})
		require.NoError(t, err)
		require.NotNil(t, resp.Leader)
		return resp.Region.Id
	}
	left, middle, right := at(""), at("d"), at("zz")
	require.Equal(t, region.Id, right)
	prev, err := r.pd.GetPrevRegion(t.Context(), &pdpb.GetRegionRequest{Header: r.header, RegionKey: []byte("e")})
	require.NoError(t, err)
	require.Equal(t, left, prev.Region.Id)
	prev, err = r.pd.GetPrevRegion(t.Context(), &pdpb.GetRegionRequest{Header: r.header, RegionKey: []byte("a")})
	require.NoError(t, err)
	require.Nil(t, prev.Region)
	byID, err := r.pd.GetRegionByID(t.Context(), &pdpb.GetRegionByIDRequest{Header: r.header, RegionId: middle})
	require.NoError(t, err)
	require.Equal(t, middle, byID.Region.Id)
	byID, err = r.pd.GetRegionByID(t.Context(), &pdpb.GetRegionByIDRequest{Header: r.header, RegionId: 999_999})
	require.NoError(t, err)
	require.Nil(t, byID.Region)
	require.Nil(t, byID.Header.Error)

	t.Run("scan", func(t *testing.T) {
		for _, c := range []struct {
			start, end string
			limit      int32
			want       []uint64
		}{
			{"", "", 0, []uint64{left, middle, right}},
			{"", "", -1, []uint64{left, middle, right}},
			{"", "", 2, []uint64{left, middle}},
			{"c", "d", 0, []uint64{left}},
			{"d", "e", 0, []uint64{middle}},
			{"c", "e", 0, []uint64{left, middle}},
			{"z", "", 5, []uint64{right}},
			{"d", "d", 0, nil},
		} {
			resp, err := r.pd.ScanRegions(t.Context(), &pdpb.ScanRegionsRequest{
				Header: r.header, StartKey: []byte(c.start), EndKey: []byte(c.end), Limit: c.limit})
			require.NoError(t, err)
			var got []uint64
			for i, x := range resp.Regions {
				got = append(got, x.Region.Id)
				require.Equal(t, x.Region, resp.RegionMetas[i])
				require.Equal(t, x.Leader, resp.Leaders[i])
			}
			require.Equal(t, c.want, got, c)
		}
		resp, err := r.pd.ScanRegions(t.Context(), &pdpb.ScanRegionsRequest{Header: r.header, StartKey: []byte("b"), EndKey: []byte("a")})
		require.NoError(t, err)
		require.Equal(t, pdpb.ErrorType_UNKNOWN, resp.Header.Error.Type)
	})

	t.Run("batch scan", func(t *testing.T) {
		type rng = pdpb.KeyRange
		for _, c := range []struct {
			ranges []*rng
			limit  int32
			want   []uint64
		}{
			{nil, 0, nil},
			{[]*rng{{}}, 0, []uint64{left, middle, right}},
			{[]*rng{{StartKey: []byte("a"), EndKey: []byte("b")}, {StartKey: []byte("b"), EndKey: []byte("e")}, {StartKey: []byte("f"), EndKey: []byte("g")}}, 0, []uint64{left, middle}},
			{[]*rng{{StartKey: []byte("a"), EndKey: []byte("b")}, {StartKey: []byte("c"), EndKey: nil}}, 2, []uint64{left, middle}},
			{[]*rng{{EndKey: []byte("z")}, {StartKey: []byte("z")}}, 1, []uint64{left}},
		} {
			resp, err := r.pd.BatchScanRegions(t.Context(), &pdpb.BatchScanRegionsRequest{Header: r.header, Ranges: c.ranges, Limit: c.limit, ContainAllKeyRange: true})
			require.NoError(t, err)
			require.Nil(t, resp.Header.Error, c)
			var got []uint64
			for _, x := range resp.Regions {
				got = append(got, x.Region.Id)
			}
			require.Equal(t, c.want, got, c)
		}
		for _, bad := range [][]*rng{
			{{StartKey: []byte("b"), EndKey: []byte("a")}},
			{{StartKey: []byte("b"), EndKey: []byte("d")}, {StartKey: []byte("a"), EndKey: []byte("b")}},
			{{StartKey: []byte("b"), EndKey: []byte("d")}, {StartKey: []byte("c"), EndKey: []byte("e")}},
			{{StartKey: []byte("b")}, {StartKey: []byte("c")}},
		} {
			resp, err := r.pd.BatchScanRegions(t.Context(), &pdpb.BatchScanRegionsRequest{Header: r.header, Ranges: bad})
			require.NoError(t, err)
			require.Equal(t, pdpb.ErrorType_UNKNOWN, resp.Header.Error.GetType(), bad)
		}
	})

	t.Run("query", func(t *testing.T) {
		stream, err := r.pd.QueryRegion(t.Context())
		require.NoError(t, err)
		require.NoError(t, stream.Send(&pdpb.QueryRegionRequest{
			Header: r.header, Ids: []uint64{left, 999_999}, NeedBuckets: true,
			Keys: [][]byte{[]byte("z"), nil, []byte("z")}, PrevKeys: [][]byte{[]byte("a"), []byte("d")},
		}))
		resp, err := stream.Recv()
		require.NoError(t, err)
		require.Equal(t, []uint64{right, left, right}, resp.KeyIdMap)
		require.Equal(t, []uint64{0, left}, resp.PrevKeyIdMap)
		require.Len(t, resp.RegionsById, 2)
		require.NotNil(t, resp.RegionsById[left].Leader)
		require.NoError(t, stream.Send(&pdpb.QueryRegionRequest{Header: r.header}))
		resp, err = stream.Recv()
		require.NoError(t, err)
		require.Empty(t, resp.RegionsById)
	})
}

// Newer clients ask for several ids at once, and take those up to the one in the answer.
func TestSeveralIDs(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	before := r.allocID(t)
	resp, err := r.pd.AllocID(t.Context(), &pdpb.AllocIDRequest{Header: r.header, XXX_unrecognized: []byte{2 << 3, 5}})
	require.NoError(t, err)
	require.Equal(t, before+5, resp.Id)
	require.Equal(t, []byte{3 << 3, 5}, resp.XXX_unrecognized)
	require.Equal(t, before+6, r.allocID(t))
}

// A gap in what is known is told when all was asked for.
func TestBatchScanTellsGaps(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	region := r.bootstrap(t)
	stream, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	right := &metapb.Region{Id: region.Id, StartKey: []byte("m"), Peers: region.Peers, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2}}
	require.NoError(t, stream.Send(&pdpb.RegionHeartbeatRequest{Header: r.header, Region: right, Leader: right.Peers[0], Term: 6}))
	ask := func(all bool) *pdpb.BatchScanRegionsResponse {
		resp, err := r.pd.BatchScanRegions(t.Context(), &pdpb.BatchScanRegionsRequest{Header: r.header, ContainAllKeyRange: all, Ranges: []*pdpb.KeyRange{{}}})
		require.NoError(t, err)
		return resp
	}
	wait.Until(t, "the scheduler knows the region", func() bool { return len(ask(false).Regions) == 1 && ask(true).Header.Error != nil })
	require.Equal(t, pdpb.ErrorType_REGIONS_NOT_CONTAIN_ALL_KEY_RANGE, ask(true).Header.Error.Type)
	got, err := r.pd.GetRegion(t.Context(), &pdpb.GetRegionRequest{Header: r.header, RegionKey: []byte("a")})
	require.NoError(t, err)
	require.Nil(t, got.Region)
	require.Nil(t, got.Header.Error)
}

func TestStores(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	region := r.bootstrap(t)
	resp, err := r.pd.GetStore(t.Context(), &pdpb.GetStoreRequest{Header: r.header, StoreId: 5000})
	require.NoError(t, err)
	require.Equal(t, "invalid store ID 5000, not found", resp.Header.Error.Message)
	id := region.Peers[0].StoreId
	resp, err = r.pd.GetStore(t.Context(), &pdpb.GetStoreRequest{Header: r.header, StoreId: id})
	require.NoError(t, err)
	require.Equal(t, metapb.NodeState_Serving, resp.Store.NodeState)
	require.Equal(t, "8.1.0", resp.Store.Version)
	beat, err := r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: &pdpb.StoreStats{StoreId: id, Capacity: 7}})
	require.NoError(t, err)
	require.Nil(t, beat.Header.Error)
	require.Equal(t, "8.1.0", beat.ClusterVersion)
	resp, err = r.pd.GetStore(t.Context(), &pdpb.GetStoreRequest{Header: r.header, StoreId: id})
	require.NoError(t, err)
	require.Equal(t, uint64(7), resp.Stats.Capacity)
	require.NotZero(t, resp.Store.LastHeartbeat)
	twice, err := r.pd.Bootstrap(t.Context(), &pdpb.BootstrapRequest{Header: r.header, Store: resp.Store, Region: region})
	require.NoError(t, err)
	require.Equal(t, pdpb.ErrorType_ALREADY_BOOTSTRAPPED, twice.Header.Error.Type)
}

// A refused report is answered, and the stream goes on.
func TestHeartbeatStreamSurvivesRefusals(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	region := r.bootstrap(t)
	stream, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	send := func(change func(*pdpb.RegionHeartbeatRequest)) {
		copied := *region
		req := &pdpb.RegionHeartbeatRequest{Header: r.header, Region: &copied, Leader: region.Peers[0], Term: 6}
		change(req)
		require.NoError(t, stream.Send(req))
	}
	for range 3 {
		send(func(req *pdpb.RegionHeartbeatRequest) { req.Region.RegionEpoch = &metapb.RegionEpoch{} })
		resp, err := stream.Recv()
		require.NoError(t, err)
		require.Equal(t, pdpb.ErrorType_UNKNOWN, resp.Header.Error.Type)
		require.Equal(t, region.Id, resp.RegionId)
	}
	send(func(req *pdpb.RegionHeartbeatRequest) { req.PendingPeers = region.Peers[1:2] })
	wait.Until(t, "the scheduler has the heartbeat", func() bool {
		got, err := r.pd.GetRegion(t.Context(), &pdpb.GetRegionRequest{Header: r.header})
		return err == nil && got.Leader.GetId() == region.Peers[0].Id && len(got.PendingPeers) == 1
	})
	send(func(req *pdpb.RegionHeartbeatRequest) { req.Term = 5 })
	resp, err := stream.Recv()
	require.NoError(t, err)
	require.Contains(t, resp.Header.Error.Message, "region is stale")

	send(func(req *pdpb.RegionHeartbeatRequest) { req.Leader = &metapb.Peer{Id: 1, StoreId: 5000} })
	_, err = stream.Recv()
	require.ErrorContains(t, err, "invalid store ID 5000", "an unknown store has no place here")
}

func TestEtcdFace(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	conn := dial(t, r.Addr()) // with gRPC's own codec, as etcd's client does
	kv, ctx := etcdserverpb.NewKVClient(conn), t.Context()
	key := []byte(storage.SafePointPath)
	got, err := kv.Range(ctx, &etcdserverpb.RangeRequest{Key: key})
	require.NoError(t, err)
	require.Empty(t, got.Kvs)
	_, err = kv.Put(ctx, &etcdserverpb.PutRequest{Key: key, Value: []byte("42")})
	require.NoError(t, err)
	got, err = kv.Range(ctx, &etcdserverpb.RangeRequest{Key: key})
	require.NoError(t, err)
	require.Equal(t, "42", string(got.Kvs[0].Value))

	for name, err := range map[string]error{
		"put of ours":    second(kv.Put(ctx, &etcdserverpb.PutRequest{Key: []byte(storage.IDPath), Value: key})),
		"put of theirs":  second(kv.Put(ctx, &etcdserverpb.PutRequest{Key: []byte("/tidb/x"), Value: key})),
		"range of ours":  second(kv.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte(storage.IDPath)})),
		"range of all":   second(kv.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})),
		"range to ours":  second(kv.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("/tidb/"), RangeEnd: []byte{0}})),
		"range of empty": second(kv.Range(ctx, &etcdserverpb.RangeRequest{})),
	} {
		require.Equal(t, codes.PermissionDenied, status.Code(err), name)
		require.ErrorContains(t, err, "here: this is Flotilla's scheduler", name)
	}
	_, err = kv.DeleteRange(ctx, &etcdserverpb.DeleteRangeRequest{Key: key})
	require.Equal(t, codes.Unimplemented, status.Code(err))
	_, err = kv.Txn(ctx, &etcdserverpb.TxnRequest{})
	require.Equal(t, codes.Unimplemented, status.Code(err))
	for _, service := range []string{"Lease/LeaseGrant", "Maintenance/Status", "Auth/AuthEnable"} {
		err := conn.Invoke(ctx, "/etcdserverpb."+service, &etcdserverpb.RangeRequest{}, &etcdserverpb.RangeResponse{})
		require.Equal(t, codes.Unimplemented, status.Code(err), service)
	}
	members, err := etcdserverpb.NewClusterClient(conn).MemberList(ctx, &etcdserverpb.MemberListRequest{Linearizable: true})
	require.NoError(t, err)
	require.Len(t, members.Members, 1)
	require.NotEmpty(t, members.Members[0].Name)
	require.Equal(t, []string{"http://" + r.Addr()}, members.Members[0].ClientURLs)
	_, err = etcdserverpb.NewClusterClient(conn).MemberAdd(ctx, &etcdserverpb.MemberAddRequest{})
	require.Equal(t, codes.Unimplemented, status.Code(err))
	meta, err := meta_storagepb.NewMetaStorageClient(conn).Get(ctx, &meta_storagepb.GetRequest{Key: []byte("x")})
	require.NoError(t, err)
	require.Empty(t, meta.Kvs)
}

func second[T any](_ T, err error) error { return err }

// Every call of the service is either answered or says that it is not offered.
func TestWhatIsNotOfferedSaysSo(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	conn := dial(t, r.Addr(), grpc.WithDefaultCallOptions(codec.CallOption()))
	for _, name := range []string{
		"PutClusterConfig", "GetAllGCSafePointV2", "LoadGlobalConfig",
		"StoreGlobalConfig", "GetExternalTimestamp", "SetExternalTimestamp", "ReportMinResolvedTS", "IsSnapshotRecovering",
		"GetDCLocationInfo", "SyncMaxTS", "NoSuchMethod",
	} {
		err := conn.Invoke(t.Context(), "/pdpb.PD/"+name, &pdpb.GetMembersRequest{}, &pdpb.GetMembersResponse{})
		require.Equal(t, codes.Unimplemented, status.Code(err), "%s: %v", name, err)
	}
	err := conn.Invoke(t.Context(), "/keyspacepb.Keyspace/WatchKeyspaces", &pdpb.GetMembersRequest{}, &pdpb.GetMembersResponse{})
	require.Equal(t, codes.Unimplemented, status.Code(err))
}

func TestHealthAndReflection(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	conn := dial(t, r.Addr())
	h, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{})
	require.NoError(t, err)
	require.Equal(t, healthpb.HealthCheckResponse_SERVING, h.Status)

	stream, err := reflectionpb.NewServerReflectionClient(conn).ServerReflectionInfo(t.Context())
	require.NoError(t, err)
	ask := func(req *reflectionpb.ServerReflectionRequest) *reflectionpb.ServerReflectionResponse {
		require.NoError(t, stream.Send(req))
		resp, err := stream.Recv()
		require.NoError(t, err)
		require.Nil(t, resp.GetErrorResponse())
		return resp
	}
	var names []string
	for _, s := range ask(&reflectionpb.ServerReflectionRequest{
		MessageRequest: &reflectionpb.ServerReflectionRequest_ListServices{}}).GetListServicesResponse().Service {
		names = append(names, s.Name)
	}
	require.Subset(t, names, []string{"pdpb.PD", "etcdserverpb.KV", "etcdserverpb.Cluster", "meta_storagepb.MetaStorage", "grpc.health.v1.Health"})

	// A tool collects files until every import is there.
	missing, set, have := []string{"pdpb.proto"}, &descriptorpb.FileDescriptorSet{}, map[string]bool{}
	for len(missing) > 0 {
		path := missing[0]
		missing = missing[1:]
		if have[path] {
			continue
		}
		for _, data := range ask(&reflectionpb.ServerReflectionRequest{
			MessageRequest: &reflectionpb.ServerReflectionRequest_FileByFilename{FileByFilename: path},
		}).GetFileDescriptorResponse().FileDescriptorProto {
			f := &descriptorpb.FileDescriptorProto{}
			require.NoError(t, proto.Unmarshal(data, f))
			if !have[f.GetName()] {
				have[f.GetName()] = true
				set.File = append(set.File, f)
				missing = append(missing, f.Dependency...)
			}
		}
	}
	_, err = protodesc.NewFiles(set)
	require.NoError(t, err)
}
