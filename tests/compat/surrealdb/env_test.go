package surrealdb

import (
	"context"
	"flag"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/keyspacepb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

var seed = flag.Uint64("seed", rand.Uint64(), "of the random choices")

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// connect returns a client, and a context with a limit: nothing may hang.
func connect(t *testing.T) (context.Context, *client) {
	t.Helper()
	address, _, _ := strings.Cut(os.Getenv("FLOTILLA_SCHEDULER"), ",")
	if address == "" {
		t.Fatal("FLOTILLA_SCHEDULER is not set; `make compat` starts a cluster and sets it")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	dial := func(address string) *grpc.ClientConn {
		conn, err := grpc.NewClient(strings.TrimPrefix(address, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
		check(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	members, err := pdpb.NewPDClient(dial(address)).GetMembers(ctx, &pdpb.GetMembersRequest{})
	check(t, err)
	leader := dial(members.Leader.ClientUrls[0])
	c := &client{
		scheduler: pdpb.NewPDClient(leader),
		keyspaces: keyspacepb.NewKeyspaceClient(leader),
		header:    &pdpb.RequestHeader{ClusterId: members.Header.ClusterId},
		stores:    map[uint64]tikvpb.TikvClient{},
	}
	stores, err := c.scheduler.GetAllStores(ctx, &pdpb.GetAllStoresRequest{Header: c.header})
	check(t, err)
	for _, store := range stores.Stores {
		c.stores[store.Id] = tikvpb.NewTikvClient(dial(store.Address))
	}
	return ctx, c
}

// begin begins a transaction that puts keys and values, given in turn.
func begin(ctx context.Context, t *testing.T, c *client, pairs ...string) *txn {
	t.Helper()
	tx, err := c.begin(ctx)
	check(t, err)
	for i := 0; i < len(pairs); i += 2 {
		tx.put(pairs[i], pairs[i+1])
	}
	return tx
}

// split makes a region begin at each of the keys. Other clients keep their stale regions.
func split(t *testing.T, keys ...string) {
	t.Helper()
	ctx, c := connect(t)
	for _, key := range keys {
		_, err := at(ctx, c, key, func(r *region) (*kvrpcpb.SplitRegionResponse, error) {
			if r.start == key {
				return new(kvrpcpb.SplitRegionResponse), nil
			}
			answer, err := r.SplitRegion(ctx, &kvrpcpb.SplitRegionRequest{Context: r.context, SplitKeys: [][]byte{[]byte(key)}})
			if e := answer.GetRegionError(); e != nil {
				e.ServerIsBusy = nil // a split is retried: a leader that is being transferred rejects it
			}
			return answer, err
		})
		check(t, err)
	}
	for _, key := range keys {
		for retries := 0; ; retries++ {
			r, err := c.locate(ctx, key)
			if check(t, err); r.start == key {
				break
			}
			c.forget(r)
			check(t, pause(ctx, retries))
		}
	}
}
