package cgv208

import (
	"context"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"

	"github.com/flotillakv/flotilla/testcluster"
)

// This client has the primary key verified, and gives up if the store reports a mismatch.
func TestExpiredLocksThatNameEachOtherEnd(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := testcluster.Start(t, testcluster.Stores(1))
	c.SplitTxn([]byte("m"))
	theirs, err := txnkv.NewClient([]string{c.Endpoint()})
	check(t, err)
	defer func() { _ = theirs.Close() }()
	start, err := theirs.GetTimestamp(ctx)
	check(t, err)
	// The client judges expiry by a timestamp that it renews every two seconds.
	start -= uint64(time.Minute.Milliseconds()) << 18
	for key, primary := range map[string]string{"a": "z", "z": "a"} {
		for bo, locked := tikv.NewBackoffer(ctx, 60_000), false; !locked; {
			place, err := theirs.GetRegionCache().LocateKey(bo, []byte(key))
			check(t, err)
			response, err := theirs.SendReq(bo, tikvrpc.NewRequest(tikvrpc.CmdPrewrite, &kvrpcpb.PrewriteRequest{
				Mutations: []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte("left")}}, PrimaryLock: []byte(primary), StartVersion: start, LockTtl: 100,
			}), place.Region, time.Minute)
			check(t, err)
			answer := response.Resp.(*kvrpcpb.PrewriteResponse)
			if len(answer.Errors) > 0 {
				t.Fatal(answer.Errors)
			}
			locked = answer.RegionError == nil
		}
	}
	txn, err := theirs.Begin()
	check(t, err)
	values, err := txn.BatchGet(ctx, [][]byte{[]byte("a"), []byte("z")})
	if check(t, err); len(values) > 0 {
		t.Errorf("the locks were committed: %v", values)
	}
	check(t, txn.Set([]byte("a"), []byte("new")))
	check(t, txn.Commit(ctx))
}
