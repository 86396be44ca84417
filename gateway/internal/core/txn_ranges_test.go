package core

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// unchangedNow returns the condition that a range stays as it is now.
func unchangedNow(r *rig, keys *gatewaypb.Range) *gatewaypb.Condition {
	position := must(r, (*Call).Txn, &gatewaypb.TxnRequest{}).Position
	return &gatewaypb.Condition{Range: keys, Test: &gatewaypb.Condition_UnchangedSince{UnchangedSince: position}}
}

// Guests find a room free, and all try to book it. They write different keys, so only the condition on
// the range keeps them apart. An increment makes the gateway use a pessimistic transaction.
func TestOnlyOneInsertIntoAnUnchangedRangeCommits(t *testing.T) {
	r := start(t, Options{})
	r.SplitTxn([]byte("room/"), []byte("room/5"))

	for room := range 30 {
		prefix := fmt.Sprintf("room/%d/", room)
		free := unchangedNow(r, &gatewaypb.Range{Prefix: []byte(prefix)})

		var guests sync.WaitGroup
		for guest := range 6 {
			ops := []*gatewaypb.Operation{putOp(fmt.Sprint(prefix, guest), nil)}
			if (room+guest)%3 == 0 {
				ops = append(ops, &gatewaypb.Operation{Op: gatewaypb.Operation_INCREMENT, Key: fmt.Append(nil, "nights/", guest)})
			}
			guests.Go(func() {
				_, err := do(r, (*Call).Txn, &gatewaypb.TxnRequest{Conditions: []*gatewaypb.Condition{free}, Success: ops})
				assert.NoError(t, err)
			})
		}
		guests.Wait()
		require.Len(t, must(r, (*Call).Scan, &gatewaypb.ScanRequest{Prefix: []byte(prefix)}).Pairs, 1)
	}
}

func TestTheKeysOfRangesAreLimited(t *testing.T) {
	r := start(t, Options{Timeout: 5 * time.Minute}) // the race detector makes the largest range slow
	key := func(i int) []byte { return fmt.Appendf(nil, "%06d", i) }
	require.NoError(t, r.Client().Update(t.Context(), func(tx *client.Tx) (err error) {
		for i := 0; i <= MaxRangeKeys && err == nil; i++ {
			err = tx.Put(key(i), nil)
		}
		return err
	}))
	deleteFrom := func(start int) (*gatewaypb.TxnResponse, error) {
		op := &gatewaypb.Operation{Op: gatewaypb.Operation_DELETE_RANGE, Range: &gatewaypb.Range{Start: key(start)}}
		check := unchangedNow(r, op.Range) // the same keys do not count twice
		return do(r, (*Call).Txn, &gatewaypb.TxnRequest{Conditions: []*gatewaypb.Condition{check}, Success: []*gatewaypb.Operation{op}})
	}

	_, err := deleteFrom(0)
	require.Equal(t, http.StatusRequestEntityTooLarge, Describe(err).HTTP)

	resp, err := deleteFrom(1)
	require.NoError(t, err)
	require.EqualValues(t, MaxRangeKeys, resp.Results[0].Deleted)
	require.Len(t, must(r, (*Call).Scan, &gatewaypb.ScanRequest{}).Pairs, 1)
}

func TestAQueuedAttemptLocksTheKeysOfSmallRangesInOrder(t *testing.T) {
	plan := lockPlan{keys: [][]byte{[]byte("b")}}
	plan.addRangeKeys(map[string]bool{"c": true, "b": true, "a": true})
	want := [][]byte{[]byte("a"), []byte("b"), []byte("c")}
	require.Equal(t, want, plan.keys)

	large := map[string]bool{}
	for i := range smallTxn {
		large[fmt.Sprint(i)] = true
	}
	plan.addRangeKeys(large)
	require.Equal(t, want, plan.keys, "each lock would be a request to a store")
}

// UnsafeDestroyRange also empties the earlier snapshot, so the two look the same.
func TestARangeThatWasDestroyedHasChanged(t *testing.T) {
	r := start(t, Options{})
	must(r, (*Call).Txn, &gatewaypb.TxnRequest{Success: []*gatewaypb.Operation{putOp("a1", nil)}})
	keys := &gatewaypb.Range{Prefix: []byte("a")}
	before := unchangedNow(r, keys)

	stores, err := r.service.cluster.scheduler.GetAllStores(t.Context())
	require.NoError(t, err)
	conn, err := grpc.NewClient(stores[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	destroy := &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte("a"), EndKey: []byte("b")}
	destroyed, err := tikvpb.NewTikvClient(conn).UnsafeDestroyRange(t.Context(), destroy)
	require.NoError(t, err)
	require.Empty(t, destroyed.Error)

	require.False(t, must(r, (*Call).Txn, &gatewaypb.TxnRequest{Conditions: []*gatewaypb.Condition{before}}).Succeeded)
	wait.Until(t, "a later snapshot counts as unchanged", func() bool {
		return must(r, (*Call).Txn, &gatewaypb.TxnRequest{Conditions: []*gatewaypb.Condition{unchangedNow(r, keys)}}).Succeeded
	})
}
