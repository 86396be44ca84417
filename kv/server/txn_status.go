package server

import (
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// ResolveFunc ends a lock as a reader would, if it has expired at now. It reports whether it has
// done so. The lock's primary key may be on any store.
type ResolveFunc func(ctx context.Context, lock *kvrpcpb.LockInfo, now uint64) (ended bool)

// checkStatus serves CheckTxnStatus. TiKV's clients give up if the lock on a primary key names
// another key, so the store resolves that lock for them once it has expired. It must not just roll
// the lock back, because the key that the lock names may be committed.
func (s *Server) checkStatus(ctx context.Context, ref region.Ref, c txn.CheckStatus) (txn.Status, error) {
	status, err := s.o.Txn.CheckStatus(ctx, ref, c)
	var other *txn.PrimaryMismatch
	if s.o.Resolve == nil || c.Pessimistic || !errors.As(err, &other) {
		return status, err
	}
	if !s.o.Resolve(ctx, txnwire.LockInfo(&txn.Locked{Key: other.Key, Lock: other.Lock}), c.Now) {
		return status, err
	}
	return s.o.Txn.CheckStatus(ctx, ref, c)
}
