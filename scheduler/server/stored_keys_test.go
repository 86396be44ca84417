package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/server"
)

func (r *rig) lifeTime(t *testing.T) string {
	t.Helper()
	shown, _, err := apiOf(t, r.Server).GC(t.Context())
	require.NoError(t, err)
	require.Equal(t, shown.LifeTime, r.setting(t, "gc.life-time"))
	return shown.LifeTime
}

func (r *rig) reports(t *testing.T, text string) bool {
	_, raw, err := apiOf(t, r.Server).Findings(t.Context())
	require.NoError(t, err)
	return strings.Contains(string(raw), text)
}

func (r *rig) staged(t *testing.T, store uint64) bool {
	resp, err := r.pd.GetStore(t.Context(), &pdpb.GetStoreRequest{Header: r.header, StoreId: store})
	require.NoError(t, err)
	return extpb.Store(resp.Store).Staged()
}

func TestStoredKeysHaveTheDefaultsOfTheFile(t *testing.T) {
	defaults := clusterconfig.Select(server.DefaultConfig(), "")
	for _, key := range clusterconfig.Keys {
		if key.Role == clusterconfig.Scheduler {
			require.Equal(t, string(defaults[key.Name]), string(key.Default), key.Name)
		}
	}
}

func TestSettingsDoNotDependOnWhichMemberLeads(t *testing.T) {
	t.Parallel()
	cs := steady(t)
	cs[0].GC.LifeTime, cs[0].Console.BrowseKeys = 168*quantity.Hour, true
	servers, _ := startAll(t, cs)
	elect(t, servers)
	lead(t, servers[1], "s1")

	r := rigOf(t, servers[1])
	wait.Until(t, "the files are compared", func() bool {
		return r.reports(t, "differ in gc.life-time: 168h0m0s on s0, but 3h0m0s on s1 and s2")
	})
	require.Equal(t, "168h0m0s", r.lifeTime(t))

	r.set(t, "gc.life-time", "1h")
	require.Equal(t, "1h0m0s", r.lifeTime(t))
	require.False(t, r.reports(t, "differ in gc.life-time"))

	for _, on := range []bool{true, false} {
		r.set(t, "console.browse-keys", on)
		for _, s := range servers {
			api := apiOf(t, s)
			wait.Until(t, "every member follows", func() bool {
				_, err := api.Do(t.Context(), http.MethodGet, "/pd/api/v1/flotilla/keys?from=not-hexadecimal", nil, nil)
				return on != strings.Contains(fmt.Sprint(err), "turned off")
			})
		}
	}

	stop(t, servers[0])
	lead(t, servers[2], "s2")
	r = rigOf(t, servers[2])
	require.Equal(t, "1h0m0s", r.lifeTime(t))
	r.set(t, "gc.life-time", nil)
	require.Equal(t, "168h0m0s", r.lifeTime(t), "the file of a member that is down still counts")
}

func TestStoredKeysSurviveTheScheduler(t *testing.T) {
	t.Parallel()
	lost := newRig(t, config(t.TempDir()))
	lost.set(t, "server.staged", true)
	lost.set(t, "gc.life-time", "7d")
	region := lost.bootstrap(t)
	first := region.Peers[0].StoreId
	require.False(t, lost.staged(t, region.Peers[1].StoreId), "the first region needs its stores")

	added := lost.putStore(t)
	require.True(t, lost.staged(t, added.Id))
	lost.register(t, added.Id, 2, nil)
	require.True(t, lost.staged(t, added.Id), "a restart does not admit it")

	kept := lost.awaitCopy(t, first, `"gc_life":604800000000000`)

	r := newRig(t, replacement(t, lost))
	r.set(t, "server.staged", true)
	for _, p := range region.Peers {
		r.comeBack(t, p.StoreId, 1, kept)
	}
	r.report(t, region)
	r.awaitUnconfirmed(t, "^$")
	require.Equal(t, "168h0m0s", r.lifeTime(t))
	require.False(t, r.staged(t, first))
}
