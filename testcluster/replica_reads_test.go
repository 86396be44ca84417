package testcluster_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/network"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// replica is one replica of the only region.
type replica struct {
	tikvpb.TikvClient
	region *metapb.Region
	peer   *metapb.Peer
}

func (c *collected) replicas() (all []replica) {
	t, ctx := c.t, c.t.Context()
	s, err := scheduler.New(ctx, []string{c.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	defer s.Close()
	r, err := s.GetRegion(ctx, mvcc.EncodeKey([]byte("k")))
	require.NoError(t, err)
	for _, p := range r.Meta.Peers {
		store, err := s.GetStore(ctx, p.StoreId)
		require.NoError(t, err)
		conn, err := network.Dial(store.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		all = append(all, replica{tikvpb.NewTikvClient(conn), r.Meta, p})
	}
	return all
}

// gets reads the key k at some times in one frame, so that the gets share a view.
func (r replica) gets(t *testing.T, stale bool, times ...uint64) []*kvrpcpb.GetResponse {
	stream, err := r.BatchCommands(t.Context())
	require.NoError(t, err)
	frame := &tikvpb.BatchCommandsRequest{}
	for i, at := range times {
		frame.RequestIds = append(frame.RequestIds, uint64(i+1))
		frame.Requests = append(frame.Requests, &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Get{
			Get: &kvrpcpb.GetRequest{Context: r.context(stale), Key: []byte("k"), Version: at},
		}})
	}
	require.NoError(t, stream.Send(frame))
	answers := make([]*kvrpcpb.GetResponse, len(times))
	for left := len(times); left > 0; {
		some, err := stream.Recv()
		require.NoError(t, err)
		for i, id := range some.RequestIds {
			answers[id-1] = some.Responses[i].GetGet()
			left--
		}
	}
	require.NoError(t, stream.CloseSend())
	return answers
}

func (r replica) context(stale bool) *kvrpcpb.Context {
	return &kvrpcpb.Context{RegionId: r.region.Id, RegionEpoch: r.region.RegionEpoch, Peer: r.peer, ReplicaRead: !stale, StaleRead: stale}
}

type minResolved struct {
	Time     uint64            `json:"min_resolved_ts"`
	RealTime bool              `json:"is_real_time"`
	Stores   map[uint64]uint64 `json:"stores_min_resolved_ts"`
}

func (c *collected) minResolved(suffix string) (r minResolved, status int) {
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "http://"+c.Endpoint()+"/pd/api/v1/min-resolved-ts"+suffix, nil)
	require.NoError(c.t, err)
	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	response, err := web.Do(req)
	require.NoError(c.t, err)
	defer response.Body.Close()
	require.NoError(c.t, json.NewDecoder(response.Body).Decode(&r))
	return r, response.StatusCode
}

func TestEveryReplicaServesReads(t *testing.T) {
	c, ctx := startCollected(t), t.Context()
	written := uint64(c.write("k", "v"))
	const hour = 3600_000 << 18
	replicas, refused := c.replicas(), 0
	for _, r := range replicas {
		wait.Until(t, "a follower read", func() bool { return string(r.gets(t, false, written)[0].Value) == "v" })
		wait.Until(t, "a scan", func() bool {
			a, err := r.KvScan(ctx, &kvrpcpb.ScanRequest{Context: r.context(false), Limit: 9, Version: written})
			return err == nil && len(a.Pairs) == 1 && string(a.Pairs[0].Value) == "v"
		})
	}
	for _, r := range replicas {
		wait.Until(t, "a safe time", func() bool {
			a, err := r.GetStoreSafeTS(ctx, &kvrpcpb.StoreSafeTSRequest{})
			return err == nil && a.SafeTs >= written
		})
		wait.Until(t, "a stale read beside one that is not ready", func() bool {
			both := r.gets(t, true, written, written+hour)
			require.Empty(t, both[1].Value)
			if notReady := both[1].RegionError.GetDataIsNotReady(); notReady != nil {
				require.GreaterOrEqual(t, notReady.SafeTs, written)
				refused++
			}
			return string(both[0].Value) == "v"
		})
	}
	require.NotZero(t, refused)

	wait.Until(t, "a resolved time", func() bool {
		r, _ := c.minResolved("")
		return r.RealTime && r.Time >= written && r.Stores == nil
	})
	locked, _ := c.lock(time.Hour, "l")
	store := replicas[0].peer.StoreId
	for suffix, stores := range map[string]int{"?scope=cluster": 3, fmt.Sprintf("?scope=%d,999", store): 2, fmt.Sprint("/", store): 1} {
		wait.Until(t, "the start of the lock in "+suffix, func() bool {
			r, _ := c.minResolved(suffix)
			return len(r.Stores) == stores && r.Stores[store] == uint64(locked) && r.Time >= uint64(locked)
		})
	}
	_, status := c.minResolved("?scope=all")
	require.Equal(t, http.StatusBadRequest, status)
}

func TestTheFirstResolvedTimeIsRecent(t *testing.T) {
	c := startCollected(t)
	written := uint64(c.write("k", "v"))

	r, _ := c.minResolved("")
	require.GreaterOrEqual(t, r.Time, written)
}
