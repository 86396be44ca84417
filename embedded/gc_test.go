package embedded_test

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// The scheduler's certificate needs no role at the stores. A store that does not admit it makes
// the rounds fail with the reason, until the certificate is replaced.
func TestGCUnderTLS(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ca, files, registry := securitytest.New(t), t.TempDir(), prometheus.NewRegistry()
	sc := server.DefaultConfig()
	sc.DataDir, sc.ClientURLs, sc.StatusAddr, sc.Replication.MaxReplicas = t.TempDir(), "https://127.0.0.1:0", "", 1
	sc.Security = ca.Write(t, files, "stranger", -time.Hour, time.Hour)
	s, err := server.Start(ctx, server.Options{Config: sc, Registry: registry})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close(ctx)) }()

	nc := node.DefaultConfig()
	nc.Storage.DataDir, nc.Storage.ReserveSpace, nc.PD.Endpoints = t.TempDir(), 0, []string{s.Addr()}
	nc.Server.Addr, nc.Server.StatusAddr = "127.0.0.1:0", ""
	nc.Security = ca.Write(t, t.TempDir(), "store", -time.Hour, time.Hour)
	nc.Security.AllowedCN, nc.Security.PeerCN, nc.Security.AdminCN = []string{"store", "scheduler", "app"}, []string{"store"}, []string{"admin"}
	n, err := node.Start(ctx, node.Options{Config: nc})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Kill(ctx)) }()

	app := ca.Write(t, t.TempDir(), "app", -time.Hour, time.Hour)
	c, err := client.Dial(ctx, []string{s.Addr()}, &app, client.Options{})
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte("a"), nil) }))

	failures := func() float64 {
		families, err := registry.Gather()
		require.NoError(t, err)
		for _, f := range families {
			if f.GetName() == "flotilla_scheduler_gc_failures" {
				return f.Metric[0].GetGauge().GetValue()
			}
		}
		return -1
	}
	_, err = s.RunGC(ctx)
	require.ErrorContains(t, err, "cert-allowed-cn")
	require.Positive(t, failures())
	wait.Until(t, "the health report has the failure", func() bool { return s.Health().GCFailure != "" })

	ca.Write(t, files, "scheduler", -time.Hour, time.Hour)
	wait.Until(t, "no failures are counted", func() bool { return failures() == 0 })
	point, err := s.RunGC(ctx)
	require.NoError(t, err)
	require.NotZero(t, point)
}
