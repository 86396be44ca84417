package compat

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

// TestSurfaceOfPD calls every method of PD's clients, before and after a change of the scheduler's leader.
func TestSurfaceOfPD(t *testing.T) {
	modules := []string{"pd20260805", "pd20260609"}
	if testing.Short() {
		modules = modules[:1]
	}
	eachModule(t, modules, func(t *testing.T, module string) {
		c := startMembers(t)
		var stores []string
		for _, s := range c.Stores {
			stores = append(stores, s.Address)
		}
		job{module: module, flags: []string{"-run=^TestSurface$"}}.run(t, strings.Join(c.Endpoints(), ","), stores, c.Scheduler.Process)
	})
}

// startMembers starts three members of the scheduler, and four stores for three replicas.
func startMembers(t *testing.T) *process.Cluster {
	t.Helper()
	binary, err := process.Binary()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := process.StartCluster(ctx, process.ClusterOptions{
		Binary: binary, Dir: t.TempDir(), Schedulers: 3, Stores: 4, Replicas: 3, Engine: *engine,
		RaftStore: "pd-store-heartbeat-tick-interval = '500ms'\npd-heartbeat-tick-interval = '1s'\n",
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Kill()) })
	return c
}
