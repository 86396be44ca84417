package server

import (
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// DelegateFunc ends locks as a reader would, and reports whether it has left any to a live
// transaction. Their primary keys may be on any store.
type DelegateFunc func(ctx context.Context, locks []*kvrpcpb.LockInfo) (alive bool, err error)

// resolveDelegated ends a transaction's locks on some keys, or returns one of them as *percolator.Locked
// if the transaction is alive. The caller only selects the locks: their primary keys and their
// times to live come from the region.
func (s *Server) resolveDelegated(ctx context.Context, ref region.Ref, start uint64, keys [][]byte) error {
	if len(keys) == 0 || len(keys) > keyspace.MaxDelegatedKeys {
		return request.Invalidf("a delegated resolution needs 1 to %d keys, not %d", keyspace.MaxDelegatedKeys, len(keys))
	}

	var held []percolator.Locked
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

	alive, err := s.delegate(ctx, txnwire.LockInfos(held)...)
	if alive {
		return &held[0]
	}
	return err
}

// resolveSelected is resolveDelegated for any number of keys or, without keys, for the whole region.
func (s *Server) resolveSelected(ctx context.Context, ref region.Ref, start uint64, keys [][]byte) error {
	resolve := func(keys [][]byte) error {
		for some := range slices.Chunk(keys, keyspace.MaxDelegatedKeys) {
			if err := s.resolveDelegated(ctx, ref, start, some); err != nil {
				return err
			}
		}
		return ctx.Err()
	}

	if len(keys) > 0 {
		return resolve(keys)
	}
	return s.o.Txn.VisitLockedKeys(ctx, ref, start, resolve)
}

// lockSearchTimeout bounds the search for a lock. client-rust gives up after two seconds.
const lockSearchTimeout = time.Second

// resolveAnywhere looks for a lock of a transaction in a range, and resolves it. It begins at the
// key near, because the keys of a transaction are often close to each other.
func (s *Server) resolveAnywhere(ctx context.Context, start uint64, near []byte, in keyspace.Range) (alive bool, _ error) {
	if s.o.FindLock == nil {
		return false, errNoDelegate
	}

	searching, cancel := context.WithTimeout(ctx, lockSearchTimeout)
	defer cancel()
	lock, err := s.o.FindLock(searching, start, near, in.End)
	if lock == nil && err == nil {
		lock, err = s.o.FindLock(searching, start, in.Start, near)
	}
	if lock == nil {
		return false, err
	}
	return s.delegate(ctx, lock)
}

var errNoDelegate = &unsupported{what: "resolving locks for a client"}

// delegate resolves locks that the store has read itself.
func (s *Server) delegate(ctx context.Context, locks ...*kvrpcpb.LockInfo) (alive bool, _ error) {
	if s.o.Delegate == nil {
		return false, errNoDelegate
	}

	// The store acts with its own certificate, which must not take the caller to other keyspaces.
	if err := s.o.Gate.CheckLocks(ctx, &kvrpcpb.ScanLockResponse{Locks: locks}, nil); err != nil {
		return false, err
	}
	return s.o.Delegate(ctx, locks)
}
