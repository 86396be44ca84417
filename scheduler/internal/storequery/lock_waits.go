package storequery

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/pingcap/kvproto/pkg/deadlock"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

// The limits of admin.LockWaits.
const (
	listedLocks   = 200
	listedWaiters = 5
)

// storeWaits are the waiting requests of one store.
type storeWaits = storecall.Result[[]*deadlock.WaitForEntry]

// LockWaits asks all stores for the requests that wait for locks. regionAt returns the region of an
// encoded key, or nil.
func LockWaits(ctx context.Context, pool *storecall.Pool, regionAt func(key []byte) *cluster.Region) *admin.LockWaits {
	return groupWaits(storecall.All(ctx, pool, patience, fetchWaits), regionAt)
}

func fetchWaits(ctx context.Context, _ uint64, conn storecall.Conn) ([]*deadlock.WaitForEntry, error) {
	r := new(kvrpcpb.GetLockWaitInfoResponse)
	if err := conn.Invoke(ctx, "/tikvpb.Tikv/GetLockWaitInfo", new(kvrpcpb.GetLockWaitInfoRequest), r); err != nil {
		return nil, err
	}
	if why := cmp.Or(r.Error, r.RegionError.GetMessage()); why != "" {
		return nil, errors.New(why)
	}
	return r.Entries, nil
}

// queue holds the requests that wait for one key, the oldest transaction first.
type queue struct {
	store   uint64
	waiters []*deadlock.WaitForEntry
}

func groupWaits(stores []storeWaits, regionAt func(key []byte) *cluster.Region) *admin.LockWaits {
	shown := &admin.LockWaits{Locks: []admin.AwaitedLock{}, Missing: []admin.MissingStore{}}
	var queues []queue
	waitsFor := map[uint64]uint64{}
	for _, s := range stores {
		if s.Err != nil {
			shown.Missing = append(shown.Missing, admin.MissingStore{Store: s.Store, Why: storecall.Why(s.Err)})
		}
		shown.Waiting += len(s.Value)
		slices.SortFunc(s.Value, func(a, b *deadlock.WaitForEntry) int { return cmp.Compare(a.Txn, b.Txn) })
		places := map[string]int{}
		for _, w := range s.Value {
			place, known := places[string(w.Key)]
			if !known {
				place, queues = len(queues), append(queues, queue{store: s.Store})
				places[string(w.Key)] = place
			}
			queues[place].waiters, waitsFor[w.Txn] = append(queues[place].waiters, w), w.WaitForTxn
		}
	}
	slices.SortStableFunc(queues, func(a, b queue) int { return cmp.Compare(len(b.waiters), len(a.waiters)) })
	shown.Omitted = max(0, len(queues)-listedLocks)
	for _, q := range queues[:len(queues)-shown.Omitted] {
		first := q.waiters[0]
		lock := admin.AwaitedLock{Holder: moment(first.WaitForTxn), HolderWaitsFor: waitsFor[first.WaitForTxn], Store: q.store, Waiting: len(q.waiters)}
		if r := regionAt(mvcc.EncodeKey(first.Key)); r != nil {
			lock.Region = r.Meta.Id
		}
		for _, w := range q.waiters[:min(len(q.waiters), listedWaiters)] {
			lock.Waiters = append(lock.Waiters, admin.LockWaiter{Start: moment(w.Txn), Seconds: float64(w.WaitTime) / 1000})
		}
		shown.Locks = append(shown.Locks, lock)
	}
	return shown
}

func moment(ts uint64) admin.Moment { return admin.Moment{Timestamp: ts, Time: safepoint.Time(ts)} }
