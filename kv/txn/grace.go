package txn

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// errExpired interrupts a command, so that Options.Spare is called without the key's latch.
var errExpired = errors.New("the lock has expired")

// changeExpiring is changeOne for a request that ends a lock if it has expired at now. If
// Options.Spare protects the lock, decide gets the transaction's start in place of now, at which no
// lock has expired. Nothing protects a lock from a request that ends it whatever its age.
func (kv *KV) changeExpiring(ctx context.Context, ref region.Ref, start uint64, user []byte, now uint64,
	decide func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, now uint64) error) (spared bool, err error) {
	var ttl uint64
	err = kv.changeOne(ctx, ref, start, user, func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key) error {
		if kv.spare != nil && start < now && now != percolator.Newest {
			lock, locked, err := r.Lock(k.Stored)
			if err != nil {
				return err
			}
			if locked && lock.Start == start && base.Physical(now)-base.Physical(start) > lock.TTL {
				ttl = lock.TTL
				return errExpired
			}
		}
		return decide(r, w, k, now)
	})
	if !errors.Is(err, errExpired) {
		return false, err
	}

	spared = kv.spare(ctx, start, ttl)
	if spared {
		now = start
	}
	return spared, kv.changeOne(ctx, ref, start, user, func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key) error {
		return decide(r, w, k, now)
	})
}

// sparedTTL returns the time to live that a response gives for a spared lock: until a second after
// now. Clients decide from it how long to wait, and whether an async commit has expired.
func sparedTTL(start, now uint64) uint64 {
	return base.Physical(now) - base.Physical(start) + 1000
}
