//go:build unix

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/network"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// deletedPrefixes lie before and after the keys of a history, so range deletions meet both primary
// and secondary keys.
var deletedPrefixes = []string{"cache/", "view/"}

func disposableKeys() (keys [][]byte) {
	for _, prefix := range deletedPrefixes {
		for i := range 64 {
			keys = append(keys, fmt.Append(nil, prefix, i))
		}
	}
	return keys
}

// txnNeighbours must not change any outcome in a history. One deletes ranges that the transactions
// also write to. The other may only read, and makes false claims about the locks that it sees.
type txnNeighbours struct {
	stop func()

	// The requests that the stores have completed. They may be read after stop.
	deletions, claims int
}

// addReader turns permissions on, and returns the certificate of a user who may only read.
func (s *stage) addReader(t *testing.T, certificates authority.Dir) *security.TLS {
	check(t, certificates.Add("reader", authority.Client, nil, time.Hour))
	s.runUntilAccepted(t, "access", "grant", "reader", "read", "--outside")
	s.runUntilAccepted(t, "access", "enable", "--yes")
	return new(certificates.Config("reader"))
}

// dialStores returns connections to the stores, by their ids.
func (s *stage) dialStores(t *testing.T, user *security.TLS) map[uint64]tikvpb.TikvClient {
	creds, err := user.Credentials(slog.New(slog.DiscardHandler))
	check(t, err)
	soon := backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1, MaxDelay: 100 * time.Millisecond}

	stores := map[uint64]tikvpb.TikvClient{}
	for _, store := range s.Stores {
		status, err := store.StoreStatus(within(t, 10*time.Second))
		check(t, err)
		conn, err := network.Dial(store.Address, grpc.WithTransportCredentials(creds),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: soon, MinConnectTimeout: operationLimit}))
		check(t, err)
		t.Cleanup(func() { check(t, conn.Close()) })
		stores[status.StoreID] = tikvpb.NewTikvClient(conn)
	}
	return stores
}

func startTxnNeighbours(t *testing.T, s *stage, reader *security.TLS) *txnNeighbours {
	pd, err := scheduler.New(within(t, 10*time.Second), s.Endpoints(), scheduler.Options{TLS: s.TLS})
	check(t, err)
	t.Cleanup(pd.Close)
	kv, err := client.Dial(within(t, 10*time.Second), s.Endpoints(), reader, client.Options{})
	check(t, err)
	t.Cleanup(kv.Close)
	asAdmin, asReader := &leaders{pd, s.dialStores(t, s.TLS)}, &leaders{pd, s.dialStores(t, reader)}

	running, cancel := context.WithCancel(t.Context())
	var loops sync.WaitGroup
	repeat := func(pause, limit time.Duration, step func(context.Context, *rand.Rand)) {
		random := rand.New(rand.NewPCG(s.rand.Uint64(), 0))
		loops.Go(func() {
			for env.Real().Sleep(running, pause) == nil {
				ctx, done := context.WithTimeout(running, limit)
				step(ctx, random)
				done()
			}
		})
	}

	n := &txnNeighbours{stop: func() {
		cancel()
		loops.Wait()
	}}
	t.Cleanup(n.stop)
	repeat(500*time.Millisecond, 10*time.Second, func(ctx context.Context, r *rand.Rand) {
		if asAdmin.deleteRange(ctx, r) {
			n.deletions++
		}
	})
	repeat(20*time.Millisecond, 500*time.Millisecond, func(ctx context.Context, r *rand.Rand) {
		if lock, now, found := someLock(ctx, kv, r); found && asReader.claim(ctx, lock, uint64(now), r) {
			n.claims++
		}
	})
	return n
}

// leaders sends single requests of one user, without retries.
type leaders struct {
	pd     *scheduler.Client
	stores map[uint64]tikvpb.TikvClient
}

// of returns the leader of a key, or nil.
func (l *leaders) of(ctx context.Context, key []byte) (tikvpb.TikvClient, *kvrpcpb.Context) {
	r, err := l.pd.GetRegion(ctx, mvcc.EncodeKey(key))
	if err != nil || r == nil {
		return nil, nil
	}
	return l.stores[r.Leader.GetStoreId()], &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader}
}

// deleteRange reports whether it has deleted one of deletedPrefixes.
func (l *leaders) deleteRange(ctx context.Context, r *rand.Rand) bool {
	keys := client.Prefix([]byte(deletedPrefixes[r.IntN(len(deletedPrefixes))]))
	store, in := l.of(ctx, keys.From)
	if store == nil {
		return false
	}

	if r.IntN(2) == 0 {
		a, err := store.KvDeleteRange(ctx, &kvrpcpb.DeleteRangeRequest{Context: in, StartKey: keys.From, EndKey: keys.To})
		return served(a, err) && a.Error == ""
	}
	a, err := store.UnsafeDestroyRange(ctx, &kvrpcpb.UnsafeDestroyRangeRequest{
		Context: &kvrpcpb.Context{}, StartKey: keys.From, EndKey: keys.To,
	})
	return served(a, err) && a.Error == ""
}

// someLock returns the first lock after a random key.
func someLock(ctx context.Context, kv *client.Client, r *rand.Rand) (_ client.Lock, now client.Timestamp, found bool) {
	now, err := kv.Now(ctx)
	if err == nil {
		for lock, err := range kv.Locks(ctx, historyKey(r.IntN(historyKeys)), nil, now) {
			return lock, now, err == nil
		}
	}
	return client.Lock{}, 0, false
}

// claim invents an outcome for a lock, and reports whether its leader has responded.
func (l *leaders) claim(ctx context.Context, lock client.Lock, now uint64, r *rand.Rand) bool {
	store, in := l.of(ctx, lock.Key)
	if store == nil {
		return false
	}

	start, keys := uint64(lock.Start), [][]byte{lock.Key}
	switch r.IntN(6) {
	case 0:
		return served(store.KvResolveLock(ctx, &kvrpcpb.ResolveLockRequest{Context: in, StartVersion: start, Keys: keys}))
	case 1:
		return served(store.KvResolveLock(ctx, &kvrpcpb.ResolveLockRequest{Context: in, StartVersion: start, CommitVersion: now}))
	case 2:
		return served(store.KvCleanup(ctx, &kvrpcpb.CleanupRequest{Context: in, StartVersion: start, Key: lock.Key}))
	case 3:
		return served(store.KvCheckSecondaryLocks(ctx, &kvrpcpb.CheckSecondaryLocksRequest{Context: in, StartVersion: start, Keys: keys}))
	case 4:
		return served(store.KVPessimisticRollback(ctx, &kvrpcpb.PessimisticRollbackRequest{
			Context: in, StartVersion: start, ForUpdateTs: math.MaxUint64, Keys: keys,
		}))
	}
	return served(store.KvCheckTxnStatus(ctx, &kvrpcpb.CheckTxnStatusRequest{
		Context: in, LockTs: start, PrimaryKey: lock.Key, CurrentTs: math.MaxUint64, RollbackIfNotExist: true, ForceSyncCommit: true,
	}))
}

func served(response interface{ GetRegionError() *errorpb.Error }, err error) bool {
	return err == nil && response.GetRegionError() == nil
}
