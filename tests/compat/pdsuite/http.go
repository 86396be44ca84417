package pdsuite

import (
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	pdhttp "github.com/tikv/pd/client/http"
	"github.com/tikv/pd/client/pkg/retry"
)

var absentRoutes = []absent{
	{"Keyspace", "a raw cluster has no keyspaces of API V2"},
	{"PlacementRule|RegionLabelRule|AffinityGroup", "one policy places all regions"},
	{"^GetMicro[sS]ervice", "the scheduler is one service"},
	{"^AccelerateSchedule", "no key range has a priority"},
	{"Mark$", "there is no restore from snapshots or logs"},
	{"^Reset", "a recovered scheduler learns timestamps and ids from the stores"},
	{"^GetHistoryHotRegions$", "only the present load is kept"},
	{"^CancelSchedulerJob$", "no scheduler has jobs"},
}

func (c *Cluster) httpChecks(members []string) Checks {
	checks := Checks{
		"GetMembers": func(t *testing.T) {
			m := must(c.HTTP.GetMembers(Context(t))).of(t)
			want(t, len(m.Members) == 3 && m.Header.ClusterId == c.RPC.GetClusterID(Context(t)) && m.EtcdLeader.GetMemberId() != 0, m)
			equal(t, "the leader", m.Leader.ClientUrls, []string{c.RPC.GetLeaderURL()})
		},
		"GetLeader": func(t *testing.T) {
			m := must(c.HTTP.GetLeader(Context(t))).of(t)
			want(t, m.Name != "" && m.MemberId != 0 && m.ClientUrls[0] == c.RPC.GetLeaderURL(), m)
		},
		"TransferLeader": c.transferLeader,
		"GetHealthStatus": func(t *testing.T) {
			eventually(t, "three healthy members", func() bool {
				all := must(c.HTTP.GetHealthStatus(Context(t))).of(t)
				return len(all) == 3 && !slices.ContainsFunc(all, func(h pdhttp.Health) bool { return !h.Health || h.MemberID == 0 })
			})
		},
		"GetCluster": func(t *testing.T) {
			m := must(c.HTTP.GetCluster(Context(t))).of(t)
			want(t, m.Id == c.RPC.GetClusterID(Context(t)) && m.MaxPeerCount == 3, m)
		},
		"GetClusterStatus": func(t *testing.T) {
			equal(t, "is_initialized", must(c.HTTP.GetClusterStatus(Context(t))).of(t).IsInitialized, true)
		},
		"GetStatus": func(t *testing.T) {
			s := must(c.HTTP.GetStatus(Context(t))).of(t)
			want(t, s.Version == c.version(t) && time.Since(time.Unix(s.StartTimestamp, 0)).Abs() < time.Hour, s)
		},
		"GetPDVersion": func(t *testing.T) { equal(t, "the version", must(c.HTTP.GetPDVersion(Context(t))).of(t), c.version(t)) },
		"GetClusterVersion": func(t *testing.T) {
			equal(t, "the version", must(c.HTTP.GetClusterVersion(Context(t))).of(t), c.version(t))
		},
		"GetGCSafePoint": func(t *testing.T) {
			reached := must(c.RPC.UpdateGCSafePoint(Context(t), c.Now(t))).of(t)
			at := c.hold(t, "backup")
			list := must(c.HTTP.GetGCSafePoint(Context(t))).of(t)
			want(t, list.GCSafePoint == reached && list.MinServiceGcSafepoint == reached && len(list.ServiceGCSafepoints) == 2, list)
			equal(t, "the service", *list.ServiceGCSafepoints[1], pdhttp.ServiceSafePoint{ServiceID: "backup", ExpiredAt: math.MaxInt64, SafePoint: at})
		},
		"DeleteGCSafePoint": func(t *testing.T) {
			at := c.hold(t, "backup")
			must(c.HTTP.DeleteGCSafePoint(Context(t), "backup")).of(t)
			want(t, must(c.RPC.UpdateGCSafePoint(Context(t), c.Now(t))).of(t) > at, "the deleted safe point holds")
		},

		"WithCallerID": func(t *testing.T) { c.serves(t, c.HTTP.WithCallerID("other")) },
		"WithBackoffer": func(t *testing.T) {
			c.serves(t, c.HTTP.WithBackoffer(retry.InitialBackoffer(time.Millisecond, time.Second, patience)))
		},
		"WithRespHandler": func(t *testing.T) {
			c.serves(t, c.HTTP.WithRespHandler(func(resp *http.Response, into any) error {
				defer func() { _ = resp.Body.Close() }()
				want(t, strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json"), resp.Header)
				return json.NewDecoder(resp.Body).Decode(into)
			}))
		},
		"WithTargetURL": func(t *testing.T) {
			for _, member := range members { // followers forward
				c.serves(t, c.HTTP.WithTargetURL("http://"+member))
			}
		},
		"Close": func(t *testing.T) {
			other := pdhttp.NewClient("pdsuite", members[2:])
			c.serves(t, other)
			other.Close()
		},
	}
	c.addStoreChecks(checks)
	c.addRegionChecks(checks)
	c.addSettingChecks(checks)
	c.addSchedulerChecks(checks)
	return checks
}

// version returns the version that the members announce.
func (c *Cluster) version(t *testing.T) string {
	return must(c.HTTP.GetMembers(Context(t))).of(t).Leader.BinaryVersion
}

// serves expects a client to list the stores, one of which has a label.
func (c *Cluster) serves(t *testing.T, client pdhttp.Client) {
	t.Helper()
	stores := must(client.GetStores(Context(t))).of(t)
	want(t, stores.Count == len(c.stores) && len(stores.Stores[0].Store.Labels) > 0, stores)
}

// transferLeader changes the scheduler's leader, and waits until the clients have followed.
func (c *Cluster) transferLeader(t *testing.T) {
	ctx, before := Context(t), c.Now(t)
	m := must(c.HTTP.GetMembers(ctx)).of(t)
	next := m.Members[0]
	if next.MemberId == m.Leader.MemberId {
		next = m.Members[1]
	}
	check(t, c.HTTP.TransferLeader(ctx, next.Name))
	eventually(t, "the new leader", func() bool {
		_, _, noTime := c.RPC.GetTS(ctx)
		r, noRegion := c.RPC.GetRegion(ctx, nil)
		return noTime == nil && noRegion == nil && r.Leader.GetId() != 0 && c.RPC.GetLeaderURL() == next.ClientUrls[0]
	})
	want(t, c.Now(t) > before, "timestamps went back")
	c.awaitReports(t)
	equal(t, "a setting of the old leader", must(c.HTTP.GetScheduleConfig(ctx)).of(t)["leader-schedule-limit"], any(0.0))
}
