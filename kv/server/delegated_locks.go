package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// DelegateFunc ends locks as a reader would, and reports whether it has left any to a live
// transaction. Their primary keys may be on any store.
type DelegateFunc func(ctx context.Context, locks []*kvrpcpb.LockInfo) (alive bool, err error)

// resolveDelegated ends a transaction's locks on some keys, or returns one of them as *txn.Locked
// if the transaction is alive. The caller only selects the locks: their primary keys and their
// times to live come from the region.
func (s *Server) resolveDelegated(ctx context.Context, ref region.Ref, start uint64, keys [][]byte) error {
	if s.o.Delegate == nil {
		return &unsupported{what: "a delegated KvResolveLock"}
	}
	if len(keys) == 0 || len(keys) > keyspace.MaxDelegatedKeys {
		return request.Invalidf("a delegated resolution needs 1 to %d keys, not %d", keyspace.MaxDelegatedKeys, len(keys))
	}

	var held []txn.Locked
	for _, key := range keys {
		found, err := s.o.Txn.ScanLocks(ctx, ref, start, key, base.NextKey(key), 1)
		if err != nil {
			return err
		}
		if len(found) == 1 && found[0].Lock.Start == start {
			held = append(held, found[0])
		}
	}
	if len(held) == 0 {
		return nil
	}

	// The store acts with its own certificate, which must not take the caller to other keyspaces.
	locks := txnwire.LockInfos(held)
	if err := s.o.Gate.CheckLocks(ctx, &kvrpcpb.ScanLockResponse{Locks: locks}, nil); err != nil {
		return err
	}

	alive, err := s.o.Delegate(ctx, locks)
	if alive {
		return &held[0]
	}
	return err
}
