//lint:file-ignore SA1019 the deprecated calls are what many clients use

package server_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
)

// obedient is the stores of a rig: it reports regions on one stream, as if every
// leader were on one store, and carries out what comes back.
type obedient struct {
	t      *testing.T
	r      *rig
	stream pdpb.PD_RegionHeartbeatClient

	mu      sync.Mutex
	regions map[uint64]*cluster.Region
	refuses string // why no region is split; empty: they are
}

func newObedient(t *testing.T, r *rig, first *metapb.Region) *obedient {
	t.Helper()
	stream, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	o := &obedient{t: t, r: r, stream: stream, regions: make(map[uint64]*cluster.Region)}
	o.report(&cluster.Region{Meta: first, Leader: first.Peers[0], Term: 6})
	go o.listen()
	return o
}

func (o *obedient) report(r *cluster.Region) {
	o.regions[r.ID()] = r
	for _, p := range r.Meta.Peers { // each store has a way to hear of it: one of its leaders reported here
		beat := &pdpb.StoreStats{StoreId: p.StoreId, Capacity: 1 << 30, Available: 1 << 29}
		_, err := o.r.pd.StoreHeartbeat(o.t.Context(), &pdpb.StoreHeartbeatRequest{Header: o.r.header, Stats: beat})
		if err != nil {
			return // the test is over
		}
	}
	_ = o.stream.Send(&pdpb.RegionHeartbeatRequest{Header: o.r.header, Region: r.Meta, Leader: r.Leader, Term: r.Term})
}

func (o *obedient) listen() {
	for {
		command, err := o.stream.Recv()
		if err != nil {
			return // the test is over
		}
		o.obey(command)
	}
}

func (o *obedient) obey(command *pdpb.RegionHeartbeatResponse) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.regions[command.RegionId]
	switch {
	case r == nil || r.Meta.RegionEpoch.String() != command.RegionEpoch.String() || command.Header.Error != nil:
		return
	case command.SplitRegion != nil && o.refuses != "":
		report := &pdpb.RegionHeartbeatRequest{Header: o.r.header, Region: r.Meta, Leader: r.Leader, Term: r.Term}
		(&refusal.Refusal{Mark: refusal.MarkOf(command), Why: o.refuses, Final: true}).Attach(report)
		_ = o.stream.Send(report)
	case command.SplitRegion != nil:
		ids, err := o.r.pd.AskBatchSplit(o.t.Context(), &pdpb.AskBatchSplitRequest{Header: o.r.header, Region: r.Meta, SplitCount: 1})
		if err != nil || ids.Header.Error != nil {
			return
		}
		given := append([]uint64{ids.Ids[0].NewRegionId}, ids.Ids[0].NewPeerIds...)
		left, right := operatortest.Split(r, command, func() uint64 { id := given[0]; given = given[1:]; return id })
		o.report(left)
		o.report(right)
	case command.Merge != nil:
		delete(o.regions, r.ID())
		o.report(operatortest.Merge(r, o.regions[command.Merge.Target.Id]))
	default:
		o.report(operatortest.Obey(r, command))
	}
}

// web is a client of the HTTP API, on the port of the other clients.
type web struct {
	t    *testing.T
	base string
}

func (w *web) call(method, path string, body any, want int, into any) {
	w.t.Helper()
	var text bytes.Buffer
	if s, ok := body.(string); ok {
		text.WriteString(s)
	} else if body != nil {
		require.NoError(w.t, json.NewEncoder(&text).Encode(body))
	}
	req, err := http.NewRequestWithContext(w.t.Context(), method, w.base+path, &text)
	require.NoError(w.t, err)
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	require.NoError(w.t, err)
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	require.NoError(w.t, err)
	require.Equal(w.t, want, resp.StatusCode, "%s %s: %s", method, path, got)
	if into != nil {
		require.NoError(w.t, json.Unmarshal(got, into), "%s", got)
	}
}

// await asks until the region's operator has ended.
func (w *web) await(region uint64) (status string) {
	w.t.Helper()
	wait.Until(w.t, "the operator has ended", func() bool {
		var shown struct{ Status string }
		w.call("GET", fmt.Sprintf("/pd/api/v1/operators/%d", region), nil, 200, &shown)
		status = shown.Status
		return status != "RUNNING"
	})
	return status
}

type regionShown struct {
	ID    uint64
	Peers []struct {
		StoreID uint64 `json:"store_id"`
	}
	Leader struct {
		StoreID uint64 `json:"store_id"`
	}
	StartKey string `json:"start_key"`
}

func (s regionShown) stores() (ids []uint64) {
	for _, p := range s.Peers {
		ids = append(ids, p.StoreID)
	}
	return ids
}

func newOperated(t *testing.T, repair bool) (*rig, *metapb.Region, *web, *metapb.Store) {
	t.Helper()
	c := config(t.TempDir())
	c.Schedule.EnableReplicaChecker = repair
	r := newRig(t, c)
	first := r.bootstrap(t)
	spare := r.putStore(t)
	beat := &pdpb.StoreStats{StoreId: spare.Id, Capacity: 1 << 30, Available: 1 << 29}
	_, err := r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: beat})
	require.NoError(t, err)
	return r, first, &web{t: t, base: "http://" + r.Addr()}, spare
}

// What somebody asks for by HTTP reaches the stores on their stream, and what they
// report ends it.
func TestOperatorsByHTTP(t *testing.T) {
	r, first, w, spare := newOperated(t, false)
	newObedient(t, r, first)
	id, path := first.Id, fmt.Sprintf("/pd/api/v1/region/id/%d", first.Id)
	var region regionShown
	wait.Until(t, "the region has a leader", func() bool {
		w.call("GET", path, nil, 200, &region)
		return region.Leader.StoreID != 0
	})

	type m = map[string]any
	post := func(body any, want int) { t.Helper(); w.call("POST", "/pd/api/v1/operators", body, want, nil) }
	post(m{"name": "transfer-peer", "region_id": id, "from_store_id": first.Peers[0].StoreId, "to_store_id": spare.Id}, 200)
	require.Equal(t, "SUCCESS", w.await(id))
	w.call("GET", path, nil, 200, &region)
	require.ElementsMatch(t, []uint64{first.Peers[1].StoreId, first.Peers[2].StoreId, spare.Id}, region.stores())

	post(m{"name": "split-region", "region_id": id, "keys": []string{"6d"}}, 200)
	require.Equal(t, "SUCCESS", w.await(id))
	w.call("GET", "/pd/api/v1/region/key/a", nil, 200, &region)
	left := region.ID
	require.NotEqual(t, id, left)
	for key, want := range map[string]uint64{
		"m": id, "%6d+%2F%00": id, "l%2F..%2Fm": left, "6d": left, "6d?format=hex": id, "6c?format=hex": left, "6d?format=raw": left,
	} {
		w.call("GET", "/pd/api/v1/region/key/"+key, nil, 200, &region)
		require.Equal(t, want, region.ID, key)
	}
	w.call("GET", "/pd/api/v1/region/key/m", nil, 200, &region)
	require.Equal(t, id, region.ID)
	require.Equal(t, "6D", region.StartKey)
	wait.Until(t, "the region has a leader", func() bool {
		w.call("GET", fmt.Sprintf("/pd/api/v1/region/id/%d", left), nil, 200, &region)
		return region.Leader.StoreID != 0
	})
	post(m{"name": "merge-region", "source_region_id": left, "target_region_id": id}, 200)
	require.Equal(t, "SUCCESS", w.await(left))
	w.call("GET", fmt.Sprintf("/pd/api/v1/region/id/%d", left), nil, 404, nil)

	var records []struct{ Name string }
	w.call("GET", "/pd/api/v1/operators/records", nil, 200, &records)
	require.Len(t, records, 3)
	w.call("GET", "/pd/api/v1/operators", nil, 200, &records)
	require.Empty(t, records)

	got, err := r.pd.GetOperator(t.Context(), &pdpb.GetOperatorRequest{Header: r.header, RegionId: left})
	require.NoError(t, err)
	require.Equal(t, "merge-region", string(got.Desc))
	require.Equal(t, pdpb.OperatorStatus_SUCCESS, got.Status)

	for name, c := range map[string]struct {
		body any
		want int
	}{
		"no JSON":           {"{", 400},
		"unknown field":     {m{"name": "add-peer", "regionid": id}, 400},
		"unknown name":      {m{"name": "explode", "region_id": id}, 400},
		"negative id":       {`{"name":"add-peer","region_id":-1}`, 400},
		"unknown region":    {m{"name": "add-peer", "region_id": 99999, "store_id": 1}, 404},
		"unknown store":     {m{"name": "add-peer", "region_id": id, "store_id": 99999}, 404},
		"holds it already":  {m{"name": "add-peer", "region_id": id, "store_id": spare.Id}, 409},
		"bad key":           {m{"name": "split-region", "region_id": id, "keys": []string{"xyz"}}, 400},
		"bad policy":        {m{"name": "split-region", "region_id": id, "policy": "coin"}, 400},
		"key outside":       {m{"name": "split-region", "region_id": id, "keys": []string{""}}, 409},
		"with itself":       {m{"name": "merge-region", "source_region_id": id, "target_region_id": id}, 409},
		"a huge body":       {`{"name":"` + string(bytes.Repeat([]byte("x"), 2<<20)) + `"}`, 400},
		"nothing":           {"", 400},
		"target unknown":    {m{"name": "merge-region", "source_region_id": id, "target_region_id": 99999}, 404},
		"leader is nowhere": {m{"name": "transfer-leader", "region_id": id, "to_store_id": 99999}, 409},
	} {
		t.Run(name, func(t *testing.T) {
			(&web{t: t, base: w.base}).call("POST", "/pd/api/v1/operators", c.body, c.want, nil)
		})
	}
	w.call("DELETE", fmt.Sprintf("/pd/api/v1/operators/%d", id), nil, 404, nil)
	w.call("GET", "/pd/api/v1/operators/x", nil, 400, nil)
	w.call("GET", "/pd/api/v1/operators/99999", nil, 404, nil)
	w.call("GET", "/pd/api/v1/region/id/0", nil, 400, nil)
	w.call("GET", "/pd/api/v1/region/key/xy?format=hex", nil, 400, nil)
	w.call("GET", "/metrics", nil, 404, nil)
	w.call("PUT", "/pd/api/v1/operators", nil, 405, nil)
}

// A store that is to go loses its replicas, and then its place.
func TestStoreIsRemovedByHTTP(t *testing.T) {
	t.Parallel()
	r, first, w, spare := newOperated(t, true)
	newObedient(t, r, first)
	path := fmt.Sprintf("/pd/api/v1/store/%d", first.Peers[2].StoreId)
	w.call("DELETE", path, nil, 200, nil)
	w.call("DELETE", fmt.Sprintf("/pd/api/v1/store/%d", spare.Id), nil, 409, nil)
	w.call("DELETE", "/pd/api/v1/store/99999", nil, 404, nil)
	w.call("POST", path+"/state?state=Gone", nil, 400, nil)
	wait.Until(t, "the store is a tombstone", func() bool {
		var shown struct {
			Store struct {
				StateName string `json:"state_name"`
			}
		}
		w.call("GET", path, nil, 200, &shown)
		return shown.Store.StateName == "Tombstone"
	})
	w.call("POST", path+"/state?state=Up", nil, 409, nil)

	listed := func(path string) (ids []uint64) {
		t.Helper()
		var shown struct {
			Stores []struct{ Store struct{ ID uint64 } }
		}
		w.call("GET", path, nil, 200, &shown)
		for _, s := range shown.Stores {
			ids = append(ids, s.Store.ID)
		}
		return ids
	}
	removed := []uint64{first.Peers[2].StoreId}
	require.Equal(t, []uint64{first.Peers[0].StoreId, first.Peers[1].StoreId, spare.Id}, listed("/pd/api/v1/stores"))
	require.Equal(t, removed, listed("/pd/api/v1/stores?state=2"))
	require.Len(t, listed("/pd/api/v1/stores?state=0&state=1&state=2"), 4)
	require.Equal(t, removed, listed("/pd/api/v1/stores/check?state=tombstone"))
	require.Len(t, listed("/pd/api/v1/stores/check"), 4)
	w.call("GET", "/pd/api/v1/stores?state=Up", nil, 400, nil)
	w.call("GET", "/pd/api/v1/stores/check?state=well", nil, 400, nil)
	var forgot struct {
		Forgotten []uint64
	}
	w.call("DELETE", "/pd/api/v1/stores/remove-tombstone", nil, 200, &forgot)
	require.Equal(t, removed, forgot.Forgotten)
	require.Empty(t, listed("/pd/api/v1/stores?state=2"))
	w.call("GET", path, nil, 404, nil)
	w.call("DELETE", path, nil, 409, nil)
	resp, err := r.pd.PutStore(t.Context(), &pdpb.PutStoreRequest{Header: r.header, Store: &metapb.Store{Id: removed[0], Address: "back:1"}})
	require.NoError(t, err)
	require.Equal(t, pdpb.ErrorType_STORE_TOMBSTONE, resp.Header.Error.GetType(), "its process is told")
}

// Nobody waits for what a store has refused: the answer is there with the reason.
func TestARefusalEndsAnOperatorOverTheWire(t *testing.T) {
	r, first, w, _ := newOperated(t, false)
	stores := newObedient(t, r, first)
	stores.mu.Lock()
	stores.refuses = "it is empty"
	stores.mu.Unlock()
	wait.Until(t, "the region has a leader", func() bool {
		resp, err := r.pd.GetRegionByID(t.Context(), &pdpb.GetRegionByIDRequest{Header: r.header, RegionId: first.Id})
		return err == nil && resp.Leader != nil
	})
	w.call("POST", "/pd/api/v1/operators", map[string]any{"name": "split-region", "region_id": first.Id}, 200, nil)
	require.Equal(t, "FAILED", w.await(first.Id))
	var shown struct {
		Reason string `json:"end_reason"`
	}
	w.call("GET", fmt.Sprintf("/pd/api/v1/operators/%d", first.Id), nil, 200, &shown)
	require.Contains(t, shown.Reason, "it is empty")

	split, err := r.pd.SplitRegions(t.Context(), &pdpb.SplitRegionsRequest{Header: r.header, SplitKeys: [][]byte{[]byte("m")}})
	require.NoError(t, err)
	require.Nil(t, split.Header.Error)
	require.Zero(t, split.FinishedPercentage)
	var records []struct{ Name string }
	w.call("GET", "/pd/api/v1/operators/records", nil, 200, &records)
	require.Len(t, records, 2, "it was asked for once by each")
}

// Clients split and scatter by gRPC, and wait for it in two ways.
func TestClientsSplitAndScatter(t *testing.T) {
	r, first, _, _ := newOperated(t, false)
	ctx := t.Context()
	newObedient(t, r, first)
	keys := [][]byte{[]byte("m"), []byte("c"), []byte("m"), []byte("x")}
	split, err := r.pd.SplitAndScatterRegions(ctx, &pdpb.SplitAndScatterRegionsRequest{Header: r.header, SplitKeys: keys})
	require.NoError(t, err)
	require.Nil(t, split.Header.Error)
	require.Equal(t, uint64(100), split.SplitFinishedPercentage)
	require.Len(t, split.RegionsId, 3)
	again, err := r.pd.SplitRegions(ctx, &pdpb.SplitRegionsRequest{Header: r.header, SplitKeys: keys})
	require.NoError(t, err)
	require.Equal(t, split.RegionsId, again.RegionsId, "it is like that already")
	for _, id := range split.RegionsId {
		wait.Until(t, "the operator has ended", func() bool {
			resp, err := r.pd.GetOperator(ctx, &pdpb.GetOperatorRequest{Header: r.header, RegionId: id})
			require.NoError(t, err)
			return resp.Status != pdpb.OperatorStatus_RUNNING || string(resp.Desc) != "scatter-region"
		})
	}
	scatter, err := r.pd.ScatterRegion(ctx, &pdpb.ScatterRegionRequest{Header: r.header, RegionId: 99999})
	require.NoError(t, err)
	require.Equal(t, pdpb.ErrorType_REGION_NOT_FOUND, scatter.Header.Error.GetType())
	scatter, err = r.pd.ScatterRegion(ctx, &pdpb.ScatterRegionRequest{Header: r.header, RegionsId: []uint64{first.Id, 99999}})
	require.NoError(t, err)
	require.Nil(t, scatter.Header.Error)
	require.Equal(t, uint64(50), scatter.FinishedPercentage)
	require.Equal(t, []uint64{99999}, scatter.FailedRegionsId)
	op, err := r.pd.GetOperator(ctx, &pdpb.GetOperatorRequest{Header: r.header, RegionId: 99999})
	require.NoError(t, err)
	require.Equal(t, pdpb.ErrorType_REGION_NOT_FOUND, op.Header.Error.GetType())
	none, err := r.pd.SplitRegions(ctx, &pdpb.SplitRegionsRequest{Header: r.header})
	require.NoError(t, err)
	require.NotNil(t, none.Header.Error)
}
