package server_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func withNewCluster(c server.Config) server.Config {
	c.NewCluster = server.NewClusterConfig{Kind: "transactional", BackupUsers: []string{"backup"}}
	return c
}

func connectTo(t *testing.T, s *server.Server) *client.Client {
	c, err := client.New(t.Context(), []string{s.Addr()}, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// interruptedCreation fails the first write of the cluster's id, and loses the response to the second.
type interruptedCreation struct {
	storage.KV
	attempts atomic.Int32
}

func (kv *interruptedCreation) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	if !slices.ContainsFunc(txn.If, func(c storage.Cond) bool { return c.Key == storage.ClusterIDPath }) {
		return kv.KV.Commit(ctx, txn)
	}
	if kv.attempts.Add(1) > 1 {
		_, _ = kv.KV.Commit(ctx, txn)
	}
	return 0, errors.New("the leader has changed")
}

func TestNewClusterHoldsBeforeTheFirstStore(t *testing.T) {
	t.Parallel()
	host := server.Wrapping(server.Host{}, func(kv storage.KV) storage.KV { return &interruptedCreation{KV: kv} })
	s := startOn(t, withNewCluster(config(t.TempDir())), host)
	c := connectTo(t, s)

	require.Equal(t, kind.Transactional, kindOf(t, c))
	meta, err := c.GetClusterConfig(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, feature.Floor, extpb.Cluster(meta).LevelInForce())
	access, _, err := accessadmin.New(apiOf(t, s)).Show(t.Context())
	require.NoError(t, err)
	require.Equal(t, []accessadmin.Grant{{User: "backup", Right: accessadmin.Backup}}, access.Grants)

	_, err = newStore(t, c, kind.Raw)
	require.ErrorContains(t, err, "raw keys only")
}

func TestNewClusterCanBeRaw(t *testing.T) {
	t.Parallel()
	cfg := config(t.TempDir())
	cfg.NewCluster.Kind = "raw"
	r := newRig(t, cfg)
	c := connectTo(t, r.Server)
	require.Equal(t, kind.Raw, kindOf(t, c))
	r.bootstrap(t)
	require.Equal(t, kind.Raw, kindOf(t, c))
}

func TestNewClusterChangesNoOtherCluster(t *testing.T) {
	t.Parallel()
	existing, recovered := config(t.TempDir()), config(t.TempDir())
	stop(t, start(t, existing))
	recovered.RecoverClusterID = 7720682323750397883

	for _, cfg := range []server.Config{existing, recovered} {
		s := start(t, withNewCluster(cfg))
		require.Equal(t, kind.Undecided, kindOf(t, connectTo(t, s)))
		head, err := server.Database(s).Get(t.Context(), "/flotilla/catalog/head")
		require.NoError(t, err)
		require.Empty(t, head.Kvs)
	}
}
