package server

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// keptReplicas resets all watches when a store begins to keep a replica, because they may have
// delivered the writes that its region has lost.
//
//  1. A heartbeat lists a kept peer that is not on record. The scheduler records it, and announces
//     the reset in its responses. Stores then stop caching the time from which watches may continue.
//  2. When all running stores have acknowledged that, the scheduler forgets the time, as a recovery
//     does. Any sooner, a store could give a watch a position after the new time without a reset.
//
// Both steps are stored, so another leader neither repeats nor omits a reset.
type keptReplicas struct {
	kv      storage.KV
	cluster *cluster.Cluster
	log     *slog.Logger

	mu    sync.Mutex    // serializes the steps; held during their writes
	round atomic.Uint64 // as last read or written
}

// current returns the round for the response to a heartbeat.
func (k *keptReplicas) current() extpb.ResetRound { return extpb.ResetRound(k.round.Load()) }

// load reads the round, and returns the condition that it has not changed.
func (k *keptReplicas) load(ctx context.Context) (storage.Cond, error) {
	unchanged := storage.Cond{Key: storage.FeedsRoundPath}
	item, err := k.kv.Get(ctx, unchanged.Key)
	if err != nil || item == nil {
		return unchanged, err
	}

	round, err := storage.DecodeNumber(item)
	if err != nil {
		return unchanged, err
	}
	k.round.Store(round)
	unchanged.Revision = item.Revision
	return unchanged, nil
}

// observe takes the step that is due after a store's heartbeat, if any.
func (k *keptReplicas) observe(ctx context.Context, now time.Time, store uint64, kept []uint64) error {
	if len(kept) == 0 && !k.current().Announced() {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()

	unchanged, err := k.load(ctx) // a write that has failed may have arrived
	if err != nil {
		return err
	}
	recorded, err := k.recorded(ctx, store, kept)
	if err != nil {
		return err
	}

	switch round := k.current(); {
	case !recorded:
		k.log.Warn("a store keeps a replica with writes that its region has lost; all watches will be reset", "store", store)
		if !round.Announced() {
			round++
		}
		var record extpb.StoreStatsFields
		record.AddReplicas(extpb.Replicas{Kept: kept})
		return k.commit(ctx, unchanged, round, storage.Put(storage.KeptPath(store), record))
	case round.Announced() && k.acknowledged(now):
		return k.commit(ctx, unchanged, round+1, storage.Delete(storage.FeedsSincePath))
	}
	return nil
}

// recorded reports whether a reset was announced for each of a store's kept peers.
func (k *keptReplicas) recorded(ctx context.Context, store uint64, kept []uint64) (bool, error) {
	item, err := k.kv.Get(ctx, storage.KeptPath(store))
	if err != nil || item == nil {
		return len(kept) == 0, err
	}

	record := extpb.StoreStatsFields(item.Value)
	known := record.Replicas().Kept
	slices.Sort(known)
	for _, peer := range kept {
		if _, found := slices.BinarySearch(known, peer); !found {
			return false, nil
		}
	}
	return true, nil
}

// acknowledged reports whether all running stores have the current round. Stores of earlier
// releases know no rounds, and must not hold the others back.
func (k *keptReplicas) acknowledged(now time.Time) bool {
	for _, s := range k.cluster.Stores() {
		if s.Health(now) != cluster.Up {
			continue
		}
		if s.Stats == nil {
			return false
		}
		if f := extpb.StoreStats(s.Stats); f.HasResetRound() && extpb.ResetRound(f.ResetRound()) != k.current() {
			return false
		}
	}
	return true
}

func (k *keptReplicas) commit(ctx context.Context, unchanged storage.Cond, round extpb.ResetRound, op storage.Op) error {
	_, err := k.kv.Commit(ctx, storage.Txn{
		If:   []storage.Cond{unchanged},
		Then: []storage.Op{op, storage.Put(storage.FeedsRoundPath, storage.EncodeNumber(uint64(round)))},
	})
	if err == nil {
		k.round.Store(uint64(round))
	}
	return err
}
