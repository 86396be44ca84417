package server_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// pdTool calls the HTTP API as pd-ctl does, on a cluster that exists only in reports.
type pdTool struct {
	*rig
	t      *testing.T
	caller string
	stores []uint64
}

// newPDTool reports four stores, and these regions on the first three:
//
//	101 [, a)   empty
//	102 [a, b)  30 MiB, written to; a learner on the fourth store is behind
//	103 [b, c)  12 MiB, read from; has two replicas, of which one is down
//	104 [d, )   2 MiB
func newPDTool(t *testing.T) *pdTool {
	c := config(t.TempDir())
	c.Schedule.EnableReplicaChecker = false
	p := &pdTool{rig: newRig(t, c), t: t, caller: "pd-ctl"}
	for _, peer := range p.bootstrap(t).Peers {
		p.stores = append(p.stores, peer.StoreId)
	}
	fourth := p.putStore(t)
	fourth.Labels = []*metapb.StoreLabel{{Key: "zone", Value: "east"}}
	_, err := p.pd.PutStore(t.Context(), &pdpb.PutStoreRequest{Header: p.header, Store: fourth})
	require.NoError(t, err)
	p.stores = append(p.stores, fourth.Id)
	for _, id := range p.stores {
		_, err := p.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{
			Header: p.header, Stats: &pdpb.StoreStats{StoreId: id, Capacity: 1 << 40, Available: 1 << 39},
		})
		require.NoError(t, err)
	}
	for p.allocID(t) < 150 {
		continue // the ids below must have been issued
	}

	report := func(id uint64, start, end string, mib uint64, stores int) *pdpb.RegionHeartbeatRequest {
		r := &metapb.Region{Id: id, StartKey: []byte(start), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 9}}
		for i, store := range p.stores[:stores] {
			r.Peers = append(r.Peers, &metapb.Peer{Id: 110 + id%100*4 + uint64(i), StoreId: store})
		}
		return &pdpb.RegionHeartbeatRequest{Header: p.header, Region: r, Leader: r.Peers[0], Term: 6, ApproximateSize: max(mib<<20, 1), ApproximateKeys: mib * 1000}
	}
	written, read := report(102, "a", "b", 30, 4), report(103, "b", "c", 12, 2)
	written.Region.Peers[3].Role = metapb.PeerRole_Learner
	written.BytesWritten, written.PendingPeers, written.Region.RegionEpoch.ConfVer = 500, written.Region.Peers[3:], 2
	read.BytesRead, read.DownPeers, read.Region.RegionEpoch.Version = 700, []*pdpb.PeerStats{{Peer: read.Region.Peers[1], DownSeconds: 5}}, 10
	stream, err := p.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	for _, r := range []*pdpb.RegionHeartbeatRequest{report(101, "", "a", 0, 3), written, read, report(104, "d", "", 2, 3)} {
		require.NoError(t, stream.Send(r))
	}
	wait.Until(t, "the scheduler knows the region", func() bool { code, _ := p.do("GET region/id/104", ""); return code == http.StatusOK })
	return p
}

// do sends a request such as "GET stores".
func (p *pdTool) do(request, body string) (int, string) {
	method, route, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(p.t.Context(), method, "http://"+p.Addr()+"/pd/api/v1/"+route, strings.NewReader(body))
	require.NoError(p.t, err)
	req.Header.Set("X-Caller-ID", p.caller)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(p.t, err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	require.NoError(p.t, err)
	return resp.StatusCode, string(text)
}

// ok returns the compacted response to a request that must succeed.
func (p *pdTool) ok(request, body string) string {
	p.t.Helper()
	code, text := p.do(request, body)
	require.Equal(p.t, http.StatusOK, code, "%s: %s", request, text)
	compact, err := json.Marshal(json.RawMessage(text))
	require.NoError(p.t, err, request)
	return string(compact)
}

func (p *pdTool) rejects(request, body string, status int, why string) {
	p.t.Helper()
	code, text := p.do(request, body)
	var e admin.Error
	require.NoError(p.t, json.Unmarshal([]byte(text), &e), "%s: %s", request, text)
	require.Equal(p.t, status, code, "%s: %s", request, text)
	require.Contains(p.t, e.Message, why, request)
}

func TestRegionRoutesOfPD(t *testing.T) {
	p := newPDTool(t)
	for route, want := range map[string][]uint64{
		"regions":                                 {101, 102, 103, 104},
		"regions/key?key=a&end_key=c":             {102, 103},
		"regions/key?key=a&limit=1":               {102},
		"regions/key?key=62&format=hex&limit=-1":  {103, 104},
		"regions/key?key=62":                      {101, 102, 103, 104},
		fmt.Sprint("regions/store/", p.stores[2]): {101, 102, 104},
		"regions/sibling/102":                     {101, 103},
		"regions/sibling/101":                     {0, 102},
		"regions/sibling/104":                     {0, 0},
		"regions/size":                            {102, 103, 104, 101},
		"regions/keys?limit=2":                    {102, 103},
		"regions/writeflow?limit=1":               {102},
		"regions/readflow?limit=1":                {103},
		"regions/confver?limit=1":                 {102},
		"regions/version?limit=1":                 {103},
		"regions/check/miss-peer":                 {103},
		"regions/check/extra-peer":                {102},
		"regions/check/down-peer":                 {103},
		"regions/check/pending-peer":              {102},
		"regions/check/learner-peer":              {102},
		"regions/check/empty-region":              {101},
		"regions/check/offline-peer":              nil,
	} {
		var list admin.Regions
		require.NoError(t, json.Unmarshal([]byte(p.ok("GET "+route, "")), &list))
		var got []uint64
		for _, r := range list.Regions {
			if r == nil {
				r = new(admin.Region)
			}
			got = append(got, r.ID)
		}
		require.Equal(t, want, got, route)
		require.Len(t, want, list.Count, route)
	}
	for route, want := range map[string]string{
		"regions?limit=1":                          `{"count":4,"regions":[{"id":101,`, // a page counts all regions
		"regions/count":                            `{"count":4,"regions":[]}`,
		"region/id/102":                            `"role":1,"role_name":"Learner","is_learner":true}],"written_bytes":500`,
		"regions/range-holes":                      `[["63","64"]]`,
		"regions/check/hist-size?bound=20":         `[{"start":0,"end":19,"count":3},{"start":20,"end":39,"count":1}]`,
		"regions/check/hist-keys":                  `{"start":30000,"end":39999,"count":1}]`,
		"regions/replicated?startKey=&endKey=61":   `"REPLICATED"`,
		"regions/replicated?startKey=62&endKey=63": `"PENDING"`,
		"stats/region":                             `{"count":4,"empty_count":1,"storage_size":45,"storage_keys":44000,`,
		"stats/region?start_key=a&end_key=c":       fmt.Sprintf(`"store_leader_size":{"%d":42}`, p.stores[0]),
		"stats/region?start_key=b&count":           `{"count":2,"empty_count":0,"storage_size":0,`,
	} {
		require.Contains(t, p.ok("GET "+route, ""), want, route)
	}
	for route, why := range map[string]string{
		"regions/key?limit=many": "not a whole number", "regions/key?key=z&format=hex": "not hexadecimal", "regions/size?limit=0": "not a positive",
		"regions/check/hist-size?bound=0": "not a positive", "regions/check/odd": "is not one of down-peer, ", "stats/region?engine=tiflash": "not tikv",
		"regions/replicated?startKey=z": "not hexadecimal", "operators?kind=odd": "is not one of admin, ", "labels/stores?name=(": "name: ",
	} {
		p.rejects("GET "+route, "", http.StatusBadRequest, why)
	}
	p.rejects("GET regions/store/999", "", http.StatusNotFound, "999")
	p.rejects("GET regions/cpu", "", http.StatusNotFound, "no such route")
	p.rejects("POST config/rules/batch", "[]", http.StatusNotFound, "Flotilla has no placement rules")

	require.Equal(t, `{"processed-percentage":100,"regions-id":[102]}`, p.ok("POST regions/split", `{"split_keys":["61"]}`))
	p.rejects("POST regions/split", `{"split_keys":[]}`, http.StatusBadRequest, "without keys")
	p.rejects("POST regions/scatter", `{}`, http.StatusBadRequest, "regions_id")
	p.rejects("POST regions/scatter", `{"regions_id":[999]}`, http.StatusNotFound, "999")
	require.Equal(t, `{"processed-percentage":50,"why":"region 999: not found"}`, p.ok("POST regions/scatter", `{"regions_id":[101,999]}`))
	require.Equal(t, `{"processed-percentage":100}`, p.ok("POST regions/scatter", `{"start_key":"64","end_key":""}`))

	p.ok("DELETE operators", "")
	p.ok("POST operators", fmt.Sprintf(`{"name":"transfer-leader","region_id":104,"to_store_id":%d}`, p.stores[1]))
	require.Contains(t, p.ok("GET operators?kind=leader", ""), `"region_id":104`)
	require.Equal(t, "[]", p.ok("GET operators?kind=region", ""))
	p.ok("DELETE operators", "")
	require.Equal(t, "[]", p.ok("GET operators?kind=admin", ""))
	require.Contains(t, p.ok("GET operators/records?from=1", ""), `"name":"transfer-leader","origin":"user","status":"CANCEL"`)
	require.Equal(t, "[]", p.ok("GET operators/records?from=99999999999", ""))
}

func TestStoreRoutesOfPD(t *testing.T) {
	p := newPDTool(t)
	fourth := fmt.Sprint("store/", p.stores[3])
	require.Contains(t, p.ok("GET "+fourth, ""), `"labels":[{"key":"zone","value":"east"}]`)
	require.Contains(t, p.ok("GET stores", ""), `"labels":[{"key":"zone","value":"east"}]`)
	require.Equal(t, `[{"key":"zone","value":"east"}]`, p.ok("GET labels", ""))
	require.Contains(t, p.ok("GET labels/stores?name=ZONE&value=^e", ""), `{"count":1,`)
	require.Contains(t, p.ok("GET labels/stores?name=zone&value=west", ""), `{"count":0,`)
	require.Contains(t, p.ok(fmt.Sprint("GET store/", p.stores[0]), ""), `"leader_size":45,"leader_score":4,"leader_weight":1,"region_size":45,"region_score":44.0`)
	require.Contains(t, p.ok("GET "+fourth, ""), `"leader_size":0,"leader_score":0,"leader_weight":1,"region_size":30,`)

	require.Contains(t, p.ok("POST "+fourth+"/label", `{"rack": "r1"}`), `"labels":[{"key":"rack","value":"r1"},{"key":"zone","value":"east"}]`)
	require.Contains(t, p.ok("DELETE "+fourth+"/label", `"zone"`), `"labels":[{"key":"rack","value":"r1"}]`)
	p.rejects("DELETE "+fourth+"/label", `"zone"`, http.StatusNotFound, "zone")
	p.rejects("POST "+fourth+"/label", `{"a b": "c"}`, http.StatusConflict, "letters, digits")
	require.Contains(t, p.ok("POST "+fourth+"/label?force=true", `{"zone": "east"}`), `"labels":[{"key":"zone","value":"east"}]`)

	p.rejects("GET stores/progress", "", http.StatusBadRequest, "?id=")
	p.rejects("GET stores/progress?action=removing", "", http.StatusNotFound, "being removed")
	require.Contains(t, p.ok("DELETE "+fourth, ""), `"node_state":2,"state":1,"state_name":"Offline"`)
	require.Contains(t, p.ok(fmt.Sprint("GET stores/progress?id=", p.stores[3]), ""), `"progress":0,"current_speed":0,"left_seconds":1.7`)
	require.Contains(t, p.ok("GET regions/check/offline-peer", ""), `{"count":1,"regions":[{"id":102,`)

	p.caller = "" // not one of PD's tools
	require.Contains(t, p.ok("GET "+fourth, ""), `"labels":{"zone":"east"}`)
	require.Contains(t, p.ok("GET stores", ""), `"labels":{"zone":"east"}`)

	_, err := admin.NewClient("http://"+p.Addr(), http.DefaultClient.Do).Do(t.Context(), http.MethodGet, "/pd/api/v1/of-a-later-release", nil, nil)
	require.ErrorAs(t, err, new(*admin.NoRoute))
}

func TestGetMinTS(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	var last int64
	for range 2 {
		resp, err := r.pd.GetMinTS(t.Context(), &pdpb.GetMinTSRequest{Header: r.header})
		require.NoError(t, err)
		ts := resp.Timestamp.Physical<<18 + resp.Timestamp.Logical
		require.Greater(t, ts, last)
		last = ts
	}
}

func TestSettingRoutesOfPD(t *testing.T) {
	p := newPDTool(t)
	p.ok("POST config/replicate", `{"location-labels": "zone,host"}`)
	p.ok("POST config/schedule", `{"leader-schedule-limit": 5}`)
	require.Equal(t, `{"isolation-level":"","leader-zones":"","location-labels":"zone,host","max-replicas":3}`,
		p.ok("GET config/replicate", ""))
	require.Contains(t, p.ok("GET config", ""), `"location-labels":"zone,host"`)
	p.ok("POST config/replicate", `{"isolation-level": "host", "leader-zones": "a,b"}`)
	require.Contains(t, p.ok("GET config/replicate", ""), `"isolation-level":"host","leader-zones":"a,b"`)
	p.ok("POST config", `{"isolation-level": "", "leader-zones": ""}`)
	require.Contains(t, p.ok("GET config/schedule", ""), `"max-store-down-time":"30m0s"`)
	p.rejects("POST config/schedule", `{"max-replicas": 5}`, http.StatusBadRequest, "schedule.max-replicas")
	p.rejects("POST config?ttlSecond=5", `{"leader-schedule-limit": 0}`, http.StatusBadRequest, "ttlSecond")
	require.Equal(t, `{"leader-schedule-limit":5}`, p.ok("GET scheduler-config/balance-leader-scheduler/list", ""))

	a, b := p.stores[0], p.stores[3]
	p.ok(fmt.Sprintf("POST store/%d/limit", a), `{"rate": 7}`)
	p.ok("POST stores/limit", `{"rate": 20, "type": "add-peer"}`)
	p.ok("POST stores/limit", `{"rate": 30, "type": "remove-peer", "labels": {"zone": "east"}}`)
	limits, _, err := admin.NewClient("http://"+p.Addr(), http.DefaultClient.Do).StoreLimits(t.Context())
	require.NoError(t, err)
	others := admin.StoreLimit{Add: 20, Remove: admin.Unlimited}
	require.Equal(t, map[uint64]admin.StoreLimit{a: {Add: 20, Remove: 7}, p.stores[1]: others, p.stores[2]: others, b: {Add: 20, Remove: 30}}, limits)
	p.rejects("POST stores/limit", `{"rate": 0}`, http.StatusBadRequest, "positive")
	p.rejects("POST stores/limit", `{"rate": 1, "type": "both"}`, http.StatusBadRequest, "add-peer")
	p.rejects("POST store/999/limit", `{"rate": 1}`, http.StatusNotFound, "999")
}

func TestSchedulerRoutesOfPD(t *testing.T) {
	p := newPDTool(t)
	ctx, c := t.Context(), admin.NewClient("http://"+p.Addr(), http.DefaultClient.Do)
	done := func(_ json.RawMessage, err error) { t.Helper(); require.NoError(t, err) }
	const evict = "evict-leader-scheduler"
	a, b := p.stores[1], p.stores[2]

	p.rejects("GET scheduler-config/"+evict+"/list", "", http.StatusNotFound, evict)
	p.rejects("POST schedulers/"+evict, `{"delay": 5}`, http.StatusNotFound, evict)
	p.rejects("POST schedulers", `{"name": "`+evict+`"}`, http.StatusBadRequest, "needs a store")
	p.rejects("POST schedulers", `{"name": "`+evict+`", "store_id": 999}`, http.StatusNotFound, "999")
	p.rejects("POST schedulers", `{"name": "shuffle-leader-scheduler"}`, http.StatusBadRequest, "there are "+evict)
	done(c.AddScheduler(ctx, evict, a))
	p.ok("POST scheduler-config/"+evict+"/config", fmt.Sprintf(`{"name": %q, "store_id": %d}`, evict, b))
	p.rejects("DELETE schedulers/"+evict+"-0", "", http.StatusBadRequest, "not an id")
	p.ok(fmt.Sprintf("DELETE schedulers/%s-%d", evict, a), "")
	require.Equal(t, fmt.Sprintf(`{"store-id-ranges":{"%d":[{"end-key":"","start-key":""}]}}`, b), p.ok("GET scheduler-config/"+evict+"/list", ""))
	done(c.RemoveScheduler(ctx, evict, b))
	done(c.RemoveScheduler(ctx, "merge-region", 0))
	require.Equal(t, `["balance-hot-region-scheduler","balance-region-scheduler","balance-leader-scheduler"]`, p.ok("GET schedulers", ""))
	require.Contains(t, p.ok("GET schedulers?status=disabled", ""), "merge-region-scheduler")

	p.rejects("POST schedulers/all", `{}`, http.StatusBadRequest, "delay")
	p.ok("POST schedulers/all", `{"delay": 9223372036854775807}`)
	done(c.PauseScheduler(ctx, "balance-leader", 0))
	done(c.PauseScheduler(ctx, "balance-region", time.Hour))
	require.Equal(t, `["balance-hot-region-scheduler","balance-region-scheduler"]`, p.ok("GET schedulers?status=paused", ""))
	all, _, err := c.Schedulers(ctx)
	require.NoError(t, err)
	require.Equal(t, 9999, all[2].ResumeAt.Year())
	require.WithinDuration(t, time.Now().Add(time.Hour), all[3].ResumeAt, 10*time.Minute)
	require.Contains(t, p.ok("GET schedulers/diagnostic/balance-leader-scheduler", ""), `"status":"pending"`)

	p.ok("POST scheduler-config/balance-region-scheduler/config", `{"region-schedule-limit": 2}`)
	require.Contains(t, p.ok("GET config/schedule", ""), `"region-schedule-limit":2,`)
	p.rejects("POST scheduler-config/balance-region-scheduler/config", `{"batch": 2}`, http.StatusBadRequest, "has one setting, region-schedule-limit")
}

func TestHotRoutesOfPD(t *testing.T) {
	p := newPDTool(t)
	leader, follower := p.stores[0], p.stores[1]
	_, err := p.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: p.header, Stats: &pdpb.StoreStats{
		StoreId: leader, Capacity: 1 << 40, Available: 1 << 39, XXX_unrecognized: storefacts.Append(nil, storefacts.Facts{Interval: 10 * time.Second}),
		BytesWritten: 5e7, BytesRead: 3e7, QueryStats: &pdpb.QueryStats{Put: 900, Get: 400},
		PeerStats: []*pdpb.PeerStat{
			{RegionId: 102, WrittenBytes: 5e7, QueryStats: &pdpb.QueryStats{Put: 900}},
			{RegionId: 104, ReadBytes: 3e7, QueryStats: &pdpb.QueryStats{Get: 400}},
		},
	}})
	require.NoError(t, err)
	ctx, c := t.Context(), admin.NewClient("http://"+p.Addr(), http.DefaultClient.Do)

	written, _, err := c.HotRegions(ctx, "write")
	require.NoError(t, err)
	hot := admin.HotPeer{RegionID: 102, StoreID: leader, Stores: p.stores, IsLeader: true, Degree: 1, Bytes: 5e6, Queries: 90}
	require.Equal(t, &admin.HotStore{StoreBytes: 5e6, StoreQueries: 90, Bytes: 5e6, Queries: 90, Count: 1, Regions: []admin.HotPeer{hot}}, written.AsLeader[leader])
	require.Equal(t, 5e6, written.AsPeer[follower].Bytes)
	require.Zero(t, written.AsLeader[follower].Count)
	require.True(t, written.AsPeer[p.stores[3]].Regions[0].IsLearner)

	read, _, err := c.HotRegions(ctx, fmt.Sprint("read?store_id=", leader))
	require.NoError(t, err)
	require.Len(t, read.AsLeader, 1)
	require.EqualValues(t, 104, read.AsLeader[leader].Regions[0].RegionID)

	loads, _, err := c.StoreLoads(ctx)
	require.NoError(t, err)
	require.Equal(t, []float64{3e6, 0, 40, 5e6}, []float64{loads.BytesRead[leader], loads.BytesRead[follower], loads.Reads[leader], loads.BytesWritten[follower]})
}
