//lint:file-ignore SA1019 the deprecated calls are what many clients use

package server_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// beat sends the heartbeat of a store that keeps a copy, and returns the copy in the response.
func (r *rig) beat(t *testing.T, store uint64, has extpb.SettingsCopy) extpb.SettingsCopy {
	t.Helper()
	stats := &pdpb.StoreStats{StoreId: store}
	extpb.StoreStats(stats).AddSettingsStamp(has.Stamp())
	resp, err := r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: stats})
	require.NoError(t, err)
	require.Nil(t, resp.Header.Error)
	return extpb.SettingsOf(extpb.StoreHeartbeatResponse(resp))
}

// awaitCopy returns the first copy that contains all the texts.
func (r *rig) awaitCopy(t *testing.T, store uint64, texts ...string) (c extpb.SettingsCopy) {
	t.Helper()
	wait.Passes(t, func(collect *assert.CollectT) {
		c = r.beat(t, store, extpb.SettingsCopy{})
		assert.NotZero(collect, c.Revision)
		for _, text := range texts {
			assert.Contains(collect, string(c.Body), text)
		}
	})
	return c
}

// comeBack registers a transactional store that has run since the second started.
func (r *rig) comeBack(t *testing.T, store uint64, started int64, has extpb.SettingsCopy, labels ...*metapb.StoreLabel) {
	t.Helper()
	fields := kind.Append(kind.AppendLevel(nil, kind.Level), kind.Transactional)
	if has.Revision != 0 {
		has.AddTo((*extpb.StoreFields)(&fields))
	}
	r.register(t, store, started, fields, labels...)
}

func (r *rig) register(t *testing.T, store uint64, started int64, fields []byte, labels ...*metapb.StoreLabel) {
	t.Helper()
	resp, err := r.pd.PutStore(t.Context(), &pdpb.PutStoreRequest{Header: r.header, Store: &metapb.Store{
		Id: store, Address: fmt.Sprint(inventedStore, 20000+store), StartTimestamp: started, Labels: labels, XXX_unrecognized: append(rawStore(), fields...),
	}})
	require.NoError(t, err)
	require.Nil(t, resp.Header.Error)
}

func (r *rig) report(t *testing.T, regions ...*metapb.Region) pdpb.PD_RegionHeartbeatClient {
	t.Helper()
	stream, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	for _, region := range regions {
		require.NoError(t, stream.Send(&pdpb.RegionHeartbeatRequest{Header: r.header, Region: region, Leader: region.Peers[0], Term: 6}))
	}
	return stream
}

func (r *rig) awaitUnconfirmed(t *testing.T, want string) {
	t.Helper()
	wait.Passes(t, func(c *assert.CollectT) {
		if report := r.Health(); assert.NotNil(c, report) {
			assert.Regexp(c, want, report.Unconfirmed)
			assert.Contains(c, report.Summary, report.Unconfirmed)
		}
	})
}

func (r *rig) labelsOf(t *testing.T, store uint64) map[string]string {
	t.Helper()
	resp, err := r.pd.GetStore(t.Context(), &pdpb.GetStoreRequest{Header: r.header, StoreId: store})
	require.NoError(t, err)
	require.Zero(t, extpb.SettingsOf(extpb.Store(resp.Store)), "clients are not shown the copy")
	labels := make(map[string]string)
	for _, l := range resp.Store.Labels {
		labels[l.Key] = l.Value
	}
	return labels
}

func (r *rig) set(t *testing.T, key string, value any) {
	t.Helper()
	_, err := apiOf(t, r.Server).ChangeSettings(t.Context(), map[string]any{key: value})
	require.NoError(t, err)
}

func (r *rig) setting(t *testing.T, key string) any {
	t.Helper()
	list, _, err := apiOf(t, r.Server).Settings(t.Context())
	require.NoError(t, err)
	return list[slices.IndexFunc(list, func(s admin.Setting) bool { return s.Key == key })].Value
}

func (r *rig) confirm(t *testing.T) error {
	_, err := apiOf(t, r.Server).ConfirmSettings(t.Context())
	return err
}

// operators returns the names of the running operators by region, once the wanted region has one.
func (r *rig) operators(t *testing.T, wanted uint64) (names map[uint64]string) {
	t.Helper()
	api := apiOf(t, r.Server)
	wait.Passes(t, func(c *assert.CollectT) {
		list, _, err := api.Operators(t.Context())
		assert.NoError(c, err)
		names = make(map[uint64]string)
		for _, o := range list {
			names[o.RegionID] = o.Name
		}
		assert.Contains(c, names, wanted)
	})
	return names
}

// replacement stops a scheduler, and returns the configuration of one that replaces it.
func replacement(t *testing.T, lost *rig) server.Config {
	stop(t, lost.Server)
	c := config(t.TempDir())
	c.RecoverClusterID = lost.ClusterID()
	return c
}

func storesOf(r *metapb.Region) (a, b, c uint64) {
	return r.Peers[0].StoreId, r.Peers[1].StoreId, r.Peers[2].StoreId
}

func TestStoresGetEachChangeOfTheSettings(t *testing.T) {
	t.Parallel()
	r := newRig(t, config(t.TempDir()))
	region := r.bootstrap(t)
	store, older, _ := storesOf(region)
	first := r.awaitCopy(t, store)
	require.Zero(t, r.beat(t, store, first), "it has that one")

	resp, err := r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: &pdpb.StoreStats{StoreId: older}})
	require.NoError(t, err)
	require.Zero(t, extpb.SettingsOf(extpb.StoreHeartbeatResponse(resp)), "a store of an older release keeps none")

	// The answer to a rejected report shows that the report before it has bound the stream.
	stream := r.report(t, region, &metapb.Region{Peers: region.Peers})
	_, err = stream.Recv()
	require.NoError(t, err)
	r.set(t, "merge-schedule-limit", 77)
	command, err := stream.Recv()
	require.NoError(t, err)
	second := extpb.SettingsOf(extpb.RegionHeartbeatResponse(command))
	require.Contains(t, string(second.Body), `"schedule.merge-schedule-limit":77`, "it does not wait for a heartbeat")
	require.Greater(t, second.Revision, first.Revision)

	ahead := extpb.SettingsCopy{Revision: second.Revision + uint64(time.Hour.Milliseconds()), Body: first.Body}
	third := r.beat(t, store, ahead)
	require.Equal(t, extpb.SettingsCopy{Revision: ahead.Revision + 1, Body: second.Body}, third, "an earlier leader's clock was ahead")
	require.Greater(t, r.beat(t, store, extpb.SettingsCopy{Revision: third.Revision, Body: first.Body}).Revision, third.Revision)
}

func TestAReplacementAdoptsTheNewestCopy(t *testing.T) {
	t.Parallel()
	lost := newRig(t, config(t.TempDir()))
	region := lost.bootstrap(t)
	a, b, c := storesOf(region)
	zone := func(name string) *metapb.StoreLabel { return &metapb.StoreLabel{Key: "zone", Value: name} }
	for _, store := range []uint64{a, b, c} {
		lost.register(t, store, 100, nil, zone("configured"))
	}
	empty := lost.allocID(t)
	lost.register(t, empty, 100, nil)
	lost.set(t, "max-replicas", 2)
	old := lost.awaitCopy(t, a, `"replicas":2`)

	api := apiOf(t, lost.Server)
	lost.set(t, "max-replicas", 3)
	lost.set(t, "merge-schedule-limit", 77)
	for _, store := range []uint64{a, b, empty} {
		_, _, err := api.LabelStore(t.Context(), store, map[string]string{"zone": "set", "rack": "r1"}, false)
		require.NoError(t, err)
	}
	_, err := api.AddScheduler(t.Context(), settings.EvictLeader, c)
	require.NoError(t, err)
	_, err = lost.pd.UpdateServiceGCSafePoint(t.Context(), &pdpb.UpdateServiceGCSafePointRequest{Header: lost.header, ServiceId: []byte("backup"), SafePoint: 7, TTL: 3600})
	require.NoError(t, err)
	newest := lost.awaitCopy(t, a, "backup", settings.EvictLeader)
	newest.Revision += uint64(time.Hour.Milliseconds()) // the clock of the lost scheduler was wrong

	part := func(start, end string) *metapb.Region {
		r := &metapb.Region{Id: lost.allocID(t), StartKey: []byte(start), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{ConfVer: 2, Version: 3}}
		for _, store := range []uint64{a, b, c} {
			r.Peers = append(r.Peers, &metapb.Peer{Id: lost.allocID(t), StoreId: store})
		}
		return r
	}
	first, middle, last := part("", "a"), part("a", "m"), part("m", "")
	last.Peers[2].Role = metapb.PeerRole_Learner // its removal shows that the checker has run

	conf := replacement(t, lost)
	conf.Replication.MaxReplicas = 1
	r := newRig(t, conf)
	r.comeBack(t, c, 100, old, zone("configured"))
	r.comeBack(t, a, 100, newest, zone("configured"))
	r.comeBack(t, b, 200, old, zone("configured")) // it has restarted
	r.report(t, middle, last)
	require.Equal(t, map[uint64]string{last.Id: "remove-extra-learner"}, r.operators(t, last.Id))
	r.awaitUnconfirmed(t, "once all regions have reported")
	rejected(t, http.StatusBadRequest, "cannot be confirmed yet", func() error { return r.confirm(t) })
	_, err = r.RunGC(t.Context())
	require.ErrorContains(t, err, "does not advance")
	_, err = r.pd.UpdateGCSafePoint(t.Context(), &pdpb.UpdateGCSafePointRequest{Header: r.header, SafePoint: draw(t, r, 1)})
	require.ErrorContains(t, err, "does not advance")
	api = apiOf(t, r.Server)
	wait.Passes(t, func(c *assert.CollectT) {
		_, raw, _ := api.Explain(t.Context(), "scheduler", settings.MergeRegion)
		assert.Contains(c, string(raw), "the settings are not confirmed")
	})
	r.set(t, "merge-schedule-limit", 5)
	require.Zero(t, r.beat(t, c, old), "the stores keep their copies")

	stop(t, r.Server) // the next term goes on, although no store registers again
	r = newRig(t, conf)
	r.awaitUnconfirmed(t, "once all regions have reported")
	r.report(t, first, middle, last)
	r.awaitUnconfirmed(t, "^$")

	require.EqualValues(t, 3, r.setting(t, "replication.max-replicas"))
	require.EqualValues(t, 5, r.setting(t, "schedule.merge-schedule-limit"), "a change since the recovery stays")
	require.Equal(t, map[string]string{"zone": "set", "rack": "r1"}, r.labelsOf(t, a))
	require.Equal(t, map[string]string{"zone": "configured", "rack": "r1"}, r.labelsOf(t, b))
	r.comeBack(t, empty, 100, old)
	require.Equal(t, map[string]string{"zone": "set", "rack": "r1"}, r.labelsOf(t, empty))
	next := r.awaitCopy(t, a, fmt.Sprintf(`"evict-leader-scheduler":{"stores":[%d]}`, c), `"name":"backup"`)
	require.Greater(t, next.Revision, newest.Revision)
	require.NoError(t, r.confirm(t), "there is nothing to do")

	stop(t, r.Server)
	newRig(t, conf).awaitUnconfirmed(t, "^$")
}

// A store that registers last may have the newest copy, but a lost one does not hold the rest back.
func TestAReplacementWaitsForStoresForAWhile(t *testing.T) {
	t.Parallel()
	lost := newRig(t, config(t.TempDir()))
	region := lost.bootstrap(t)
	a, b, _ := storesOf(region)
	old := lost.awaitCopy(t, a)
	lost.set(t, "max-replicas", 5)
	newest := lost.awaitCopy(t, a, `"replicas":5`)

	clock := skew(0)
	r := rigOf(t, startOn(t, replacement(t, lost), server.Host{Clock: clock}))
	r.comeBack(t, a, 1, old)
	r.report(t, region)
	r.awaitUnconfirmed(t, "once the other stores have registered")
	r.comeBack(t, b, 1, newest)
	clock.by.Store(int64(time.Minute))
	r.awaitUnconfirmed(t, "^$")
	require.EqualValues(t, 5, r.setting(t, "replication.max-replicas"))
}

func TestAnAdministratorConfirmsWhatNoCopyDoes(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(c *server.Config, kept *extpb.SettingsCopy){
		"no store has a copy.*flotilla config confirm": func(_ *server.Config, kept *extpb.SettingsCopy) { *kept = extpb.SettingsCopy{} },
		"no store has a copy of them":                  func(_ *server.Config, kept *extpb.SettingsCopy) { kept.Body = []byte(`{"changes":7}`) },
		"kept 3 replicas.*config set max-replicas=3":   func(*server.Config, *extpb.SettingsCopy) {},
		"kept old versions for 3h0m0s.*for 1m0s": func(c *server.Config, _ *extpb.SettingsCopy) {
			c.GC.LifeTime, c.Replication.MaxReplicas = quantity.Minute, 3
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			lost := newRig(t, config(t.TempDir()))
			region := lost.bootstrap(t)
			kept := lost.awaitCopy(t, region.Peers[0].StoreId)
			c := replacement(t, lost)
			c.Replication.MaxReplicas = 1
			change(&c, &kept)
			r := newRig(t, c)
			for _, p := range region.Peers {
				r.comeBack(t, p.StoreId, 1, kept)
			}
			r.report(t, region)
			r.awaitUnconfirmed(t, want)
			_, err := r.RunGC(t.Context())
			require.ErrorContains(t, err, "does not advance")

			require.NoError(t, r.confirm(t))
			r.awaitUnconfirmed(t, "^$")
			_, err = r.pd.UpdateGCSafePoint(t.Context(), &pdpb.UpdateGCSafePointRequest{Header: r.header, SafePoint: 1})
			require.NoError(t, err)
			r.awaitCopy(t, region.Peers[0].StoreId, fmt.Sprintf(`"replicas":%d`, c.Replication.MaxReplicas))
		})
	}
}
