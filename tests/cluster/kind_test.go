package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/codec"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// TestClusterHoldsOneKindOfData makes the first write of a cluster a raw one, or a
// transaction. Every store then refuses reads and writes of the other kind: replicas of the
// first region as soon as they have reported it, and also after restarts. The last restart is
// without a scheduler.
func TestClusterHoldsOneKindOfData(t *testing.T) {
	t.Parallel()
	put := func(kv *client.Client) error { return kv.Put(context.Background(), []byte("k"), []byte("v")) }
	commit := func(kv *client.Client) error {
		return kv.Update(context.Background(), func(tx *client.Tx) error { return tx.Put([]byte("k"), []byte("v")) })
	}
	for name, c := range map[string]struct {
		right, wrong func(*client.Client) error
		refused      []request
		why          string
	}{
		"raw":           {put, commit, []request{prewrite, kvGet}, "this cluster holds raw keys"},
		"transactional": {commit, put, []request{rawPut, rawBatchGet}, "this cluster is transactional"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, _ := quiet(t)
			kv := dial(t, cluster, client.Options{RawOnly: true})
			check(t, kv.View(context.Background(), func(tx *client.Tx) error {
				_, _, err := tx.Get(context.Background(), []byte("k"))
				return err
			}))
			check(t, c.right(kv))
			contexts := contextsOf(t, cluster)
			refusedEverywhere := func() {
				t.Helper()
				for i, store := range cluster.Stores {
					to := connect(t, store)
					for _, ask := range c.refused {
						ctx, answer := within(t, 30*time.Second), ""
						for !strings.Contains(answer, c.why) {
							time.Sleep(10 * time.Millisecond) //sleep: polls the answer
							var err error
							if answer, err = ask(ctx, to, contexts[i]); err != nil {
								t.Fatalf("store %d does not say %q: %v", i+1, c.why, err)
							}
						}
					}
				}
			}
			refusedEverywhere()
			if name == "transactional" { // the leader says why it does not split
				var answers string
				for i, store := range cluster.Stores {
					answer, err := rawSplit(within(t, 10*time.Second), connect(t, store), contexts[i])
					check(t, err)
					answers += answer
				}
				if !strings.Contains(answers, c.why) {
					t.Errorf("the stores say %q to a split at a raw key", answers)
				}
			}
			for _, role := range cluster.Roles() {
				check(t, role.Kill())
				check(t, role.Restart())
				check(t, role.WaitReady(within(t, 30*time.Second)))
			}
			refusedEverywhere()
			check(t, c.right(kv))
			if err := c.wrong(kv); err == nil || !strings.Contains(err.Error(), c.why) {
				t.Errorf("the client says %v, not %q", err, c.why)
			}
			check(t, cluster.Stop(20*time.Second))
			for _, store := range cluster.Stores {
				check(t, store.Restart())
			}
			refusedEverywhere()
		})
	}
}

// contextsOf are what requests to each store need for the first region.
func contextsOf(t *testing.T, c *process.Cluster) (all []*kvrpcpb.Context) {
	t.Helper()
	ids, err := scheduler.New(within(t, 10*time.Second), []string{c.Scheduler.Address}, scheduler.Options{})
	check(t, err)
	defer ids.Close()
	region, err := ids.GetRegion(within(t, 10*time.Second), nil)
	check(t, err)
	for _, store := range c.Stores {
		status, err := store.StoreStatus(within(t, 10*time.Second))
		check(t, err)
		for _, p := range region.Meta.Peers {
			if p.StoreId == status.StoreID {
				all = append(all, &kvrpcpb.Context{RegionId: region.Meta.Id, RegionEpoch: region.Meta.RegionEpoch, Peer: p})
			}
		}
	}
	return all
}

func connect(t *testing.T, store *process.Role) tikvpb.TikvClient {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+store.Address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(codec.CallOption(), grpc.WaitForReady(true)))
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return tikvpb.NewTikvClient(conn)
}

// request makes a request to one store and returns the answer as text.
type request func(ctx context.Context, store tikvpb.TikvClient, c *kvrpcpb.Context) (string, error)

func rawSplit(ctx context.Context, store tikvpb.TikvClient, c *kvrpcpb.Context) (string, error) {
	answer, err := store.SplitRegion(ctx, &kvrpcpb.SplitRegionRequest{Context: c, SplitKeys: [][]byte{[]byte("k")}, IsRawKv: true})
	return fmt.Sprint(answer), err
}

func rawPut(ctx context.Context, store tikvpb.TikvClient, c *kvrpcpb.Context) (string, error) {
	answer, err := store.RawPut(ctx, &kvrpcpb.RawPutRequest{Context: c, Key: []byte("k"), Value: []byte("v")})
	return fmt.Sprint(answer), err
}

// rawBatchGet stands for the raw reads. To a single raw get, a follower responds with NotLeader,
// because client-java looks for the leader with that request.
func rawBatchGet(ctx context.Context, store tikvpb.TikvClient, c *kvrpcpb.Context) (string, error) {
	answer, err := store.RawBatchGet(ctx, &kvrpcpb.RawBatchGetRequest{Context: c, Keys: [][]byte{[]byte("k")}})
	return fmt.Sprint(answer), err
}

func kvGet(ctx context.Context, store tikvpb.TikvClient, c *kvrpcpb.Context) (string, error) {
	answer, err := store.KvGet(ctx, &kvrpcpb.GetRequest{Context: c, Key: []byte("k"), Version: 1})
	return fmt.Sprint(answer), err
}

func prewrite(ctx context.Context, store tikvpb.TikvClient, c *kvrpcpb.Context) (string, error) {
	answer, err := store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
		Context: c, PrimaryLock: []byte("k"), StartVersion: 1, LockTtl: 1, Mutations: []*kvrpcpb.Mutation{{Key: []byte("k"), Value: []byte("v")}},
	})
	return fmt.Sprint(answer), err
}
