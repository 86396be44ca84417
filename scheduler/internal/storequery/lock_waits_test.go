package storequery

import (
	"fmt"
	"testing"

	"github.com/pingcap/kvproto/pkg/deadlock"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

func TestWaitersAreGroupedByLock(t *testing.T) {
	hot := storeWaits{Store: 2}
	for txn := uint64(27); txn > 20; txn-- {
		hot.Value = append(hot.Value, &deadlock.WaitForEntry{Txn: txn, WaitForTxn: 10, Key: []byte("hot"), WaitTime: 250})
	}
	shown := groupWaits([]storeWaits{
		{Store: 1, Value: []*deadlock.WaitForEntry{{Txn: 10, WaitForTxn: 5, Key: []byte("other")}}},
		hot,
		{Store: 3, Err: status.Error(codes.Unimplemented, "")},
	}, func(key []byte) *cluster.Region {
		if string(key) != string(mvcc.EncodeKey([]byte("hot"))) {
			return nil
		}
		return &cluster.Region{Meta: &metapb.Region{Id: 9}}
	})

	var oldest []admin.LockWaiter
	for txn := uint64(21); txn <= 25; txn++ {
		oldest = append(oldest, admin.LockWaiter{Start: moment(txn), Seconds: 0.25})
	}
	require.Equal(t, &admin.LockWaits{
		Waiting: 8,
		Locks: []admin.AwaitedLock{
			{Holder: moment(10), HolderWaitsFor: 5, Store: 2, Region: 9, Waiting: 7, Waiters: oldest},
			{Holder: moment(5), Store: 1, Waiting: 1, Waiters: []admin.LockWaiter{{Start: moment(10)}}},
		},
		Missing: []admin.MissingStore{{Store: 3, Why: "the store does not offer this call"}},
	}, shown)
}

func TestTheListOfLocksIsLimited(t *testing.T) {
	many := storeWaits{Store: 1}
	for i := range uint64(listedLocks + 3) {
		many.Value = append(many.Value, &deadlock.WaitForEntry{Txn: 100 + i, WaitForTxn: 1, Key: fmt.Append(nil, i)})
	}
	shown := groupWaits([]storeWaits{many}, func([]byte) *cluster.Region { return nil })
	require.Len(t, shown.Locks, listedLocks)
	require.Equal(t, 3, shown.Omitted)
	require.Equal(t, listedLocks+3, shown.Waiting)
}
