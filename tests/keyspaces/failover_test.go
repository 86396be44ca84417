package keyspaces

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

var faultRounds = flag.Int("fault-rounds", 0, "the keyspaces that TestProcessesLoseTheirLeader creates and drops; 0 skips all TestProcesses")

// startProcesses returns a cluster of processes, and a rig that can only be its client.
func startProcesses(t *testing.T, o process.ClusterOptions) (*process.Cluster, *catalogRig) {
	if *faultRounds == 0 {
		t.Skip("run make campaign NAME=keyspace-faults")
	}
	t.Parallel()
	binary, err := process.Binary()
	require.NoError(t, err)
	o.Binary, o.Dir, o.RaftStore = binary, t.TempDir(), `hibernate-after = "1s"`
	p, err := process.StartCluster(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Kill()) })
	return p, &catalogRig{t: t, endpoints: p.Endpoints(), api: p.Admin(), spaces: keyspaceadmin.New(p.Admin())}
}

// killLeaderDuring kills the scheduler's leader after a request has made some changes of the catalog.
func killLeaderDuring(p *process.Cluster, c *catalogRig, changes uint64, request func(context.Context)) {
	var leader *process.Member
	var before *keyspaceadmin.List
	wait.Passes(c.t, func(t *assert.CollectT) {
		members, _, err := c.api.Members(c.t.Context())
		require.NoError(t, err)
		require.NotNil(t, members.Leader)
		for _, m := range p.Members {
			if members.Leader.ClientURLs[0] == "http://"+m.Advertised() {
				leader = m
			}
		}
		before, _, err = c.spaces.List(c.t.Context())
		require.NoError(t, err)
	})
	go request(c.t.Context())
	wait.Until(c.t, "the catalog has changed often enough", func() bool {
		list, _, err := c.spaces.List(c.t.Context())
		if err != nil || list.Revision < before.Revision+changes {
			return false
		}
		last := list.Keyspaces[len(list.Keyspaces)-1]
		c.t.Logf("the leader is killed while %s is %s: %s", last.Name, last.State, last.WaitsFor)
		return true
	})
	require.NoError(c.t, leader.Kill())
	require.NoError(c.t, leader.Restart())
	require.NoError(c.t, leader.WaitReady(c.t.Context()))
}

func TestProcessesLoseTheirLeader(t *testing.T) {
	p, c := startProcesses(t, process.ClusterOptions{Stores: 3, Schedulers: 3})
	c.commit(c.create(keyspaceadmin.CreateRequest{Name: "neighbour", Prefix: []byte("w")}), "stays")
	all, err := client.Dial(t.Context(), c.endpoints, nil, client.Options{AllKeyspaces: true, Budget: time.Minute})
	require.NoError(t, err)
	defer all.Close()
	for round := range *faultRounds {
		req, changes := keyspaceadmin.CreateRequest{Name: "app"}, uint64(1)
		if round%2 == 1 {
			req.Prefix = []byte("v")
		} else if round == 0 { // the reservation takes two more
			changes += rand.Uint64N(3)
		}
		// The requests may fail, but the next leader must finish what they have begun.
		killLeaderDuring(p, c, changes, func(ctx context.Context) { _, _, _ = c.spaces.Create(ctx, req) })
		wait.Until(t, "it is enabled", func() bool {
			k, _, err := c.spaces.Show(t.Context(), req.Name)
			return err == nil && k.State == keyspaceadmin.Enabled && len(k.Unconfirmed) == 0
		})
		kv := c.dial(req.Name)
		c.commit(kv, fmt.Sprint(round))
		require.Equal(t, []string{fmt.Sprint(round)}, c.committed(kv))
		killLeaderDuring(p, c, uint64(1+round/2%2), func(ctx context.Context) {
			_, _, _ = c.spaces.Drop(ctx, req.Name, keyspaceadmin.DropRequest{Now: true})
		})
		c.awaitDeletion(req.Name)
		require.Equal(t, []string{"wstays"}, c.committed(all))
	}
}

func TestProcessesLoseEveryReplica(t *testing.T) {
	p, c := startProcesses(t, process.ClusterOptions{Stores: 2, Replicas: 1, Still: true})
	requests := []keyspaceadmin.CreateRequest{{Name: "shop"}, {Name: "mail"}, {Name: "vol", Prefix: []byte("v")}}
	for _, req := range requests {
		c.commit(c.create(req), "lost")
	}
	kube := c.create(keyspaceadmin.CreateRequest{
		Name: "kube", Kind: "transactional", Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd},
	})
	require.NoError(t, etcdstore.Create(t.Context(), kube))

	var lost []uint64
	for _, s := range p.Stores {
		status, err := s.StoreStatus(t.Context())
		require.NoError(t, err)
		if len(status.Regions) > 0 {
			lost = append(lost, status.StoreID)
			require.NoError(t, s.Kill())
		}
	}
	require.Len(t, lost, 1)
	wait.Until(t, "the store counts as lost", func() bool {
		_, _, err := c.api.Recover(t.Context(), admin.RecoveryRequest{Stores: lost, PlanOnly: true})
		return err == nil
	})
	wait.Until(t, "the plan is executed", func() bool {
		r, _, err := c.api.Recovery(t.Context())
		if err == nil {
			_, _, err = c.api.Recover(t.Context(), admin.RecoveryRequest{Plan: r.Plan.ID})
		}
		return err == nil
	})
	c.awaitRecovery() // a transaction that begins earlier is below the floor of the new regions
	for _, req := range requests {
		kv := c.dial(req.Name)
		c.commit(kv, req.Name)
		require.Equal(t, []string{req.Name}, c.committed(kv))
	}
	c.drop("vol")

	// The etcd keyspace looks like a new one, and only the scheduler knows of the loss.
	require.NoError(t, etcdstore.Create(t.Context(), kube))
	pd, err := scheduler.New(t.Context(), c.endpoints, scheduler.Options{})
	require.NoError(t, err)
	defer pd.Close()
	store := etcdstore.Open(etcdstore.Options{Client: kube, Scheduler: pd})
	defer store.Close()

	_, err = store.Sync(t.Context())
	require.ErrorContains(t, err, "may have lost writes")
	_, _, err = etcdstore.Rebuild(t.Context(), kube, etcdstore.RebuildOptions{})
	require.NoError(t, err)
	_, err = store.Sync(t.Context())
	require.NoError(t, err)
}
