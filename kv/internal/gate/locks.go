package gate

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
)

// CheckLocks returns err, or a refusal if a command's result has a lock that names a key which the
// caller may not read. Such a lock is an administrator's, or is older than the rights or the keyspace.
//
// The key must not be replaced or left out, because the client would then resolve the lock wrongly.
func (g *Gate) CheckLocks(ctx context.Context, response any, err error) error {
	if g == nil {
		return err
	}
	x := g.o.Catalog.Index()
	if x != nil && !x.Access.Enabled {
		return err
	}
	locks := locksOf(response, err)
	switch {
	case len(locks) == 0:
		return err
	case x == nil:
		return errNoCatalog
	}
	who := g.Caller(ctx)
	hidden := func(key []byte) bool { return !readable(x, who, key) }
	for _, l := range locks {
		if hidden(l.PrimaryLock) || slices.ContainsFunc(l.Secondaries, hidden) {
			return keyspace.Denied.Errorf("a key is locked by transaction %d, which also writes keys that user %q may not read: "+
				"try again, or ask an administrator to run flotilla txn end", l.LockVersion, who.User)
		}
	}
	return err
}

// locksOf returns the locks that the client gets for a command's result.
func locksOf(response any, err error) (locks []*kvrpcpb.LockInfo) {
	add := func(l *kvrpcpb.LockInfo) {
		if l != nil {
			locks = append(locks, l)
		}
	}
	if err != nil {
		all, _ := txnwire.KeyErrors(err)
		for _, e := range all {
			add(e.Locked)
			add(e.PrimaryMismatch.GetLockInfo())
		}
		return locks
	}
	switch r := response.(type) {
	case interface{ GetPairs() []*kvrpcpb.KvPair }:
		for _, p := range r.GetPairs() {
			add(p.Error.GetLocked())
		}
	case interface{ GetLocks() []*kvrpcpb.LockInfo }:
		return r.GetLocks()
	case interface{ GetLockInfo() *kvrpcpb.LockInfo }:
		add(r.GetLockInfo())
	case interface{ GetInfo() *kvrpcpb.MvccInfo }:
		if l := r.GetInfo().GetLock(); l != nil {
			add(&kvrpcpb.LockInfo{LockVersion: l.StartTs, PrimaryLock: l.Primary, Secondaries: l.Secondaries})
		}
	}
	return locks
}
