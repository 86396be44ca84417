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
		return &pdpb.RegionHeartbeatRequest{Header: p.header, Region: r, Leader: r.Peers[0], Term: 6, ApproximateSize: mib << 20, ApproximateKeys: mib * 1000}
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
	require.Eventually(t, func() bool { code, _ := p.do("GET region/id/104", ""); return code == http.StatusOK }, time.Minute, time.Millisecond)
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
		"stats/region":                             `{"count":4,"empty_count":1,"storage_size":44,"storage_keys":44000,`,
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
	require.Equal(t, `{"processed-percentage":50}`, p.ok("POST regions/scatter", `{"regions_id":[101,999]}`))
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
	require.Contains(t, p.ok("DELETE "+fourth, ""), `"state":1,"state_name":"Offline"`)
	require.Contains(t, p.ok("GET regions/check/offline-peer", ""), `{"count":1,"regions":[{"id":102,`)

	p.caller = "" // a script that was written for the first release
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
