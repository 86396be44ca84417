package wire

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/client/internal/stream"
)

// ByTransaction groups locks by their transactions, the oldest first. Locks that name different
// primary keys do not share a fate, and neither do pessimistic locks and others.
func ByTransaction(locks []*kvrpcpb.LockInfo) (groups [][]*kvrpcpb.LockInfo) {
	phase := func(l *kvrpcpb.LockInfo) int {
		if IsPessimistic(l) {
			return 0
		}
		return 1
	}
	compare := func(a, b *kvrpcpb.LockInfo) int {
		return cmp.Or(cmp.Compare(a.LockVersion, b.LockVersion), bytes.Compare(a.PrimaryLock, b.PrimaryLock), cmp.Compare(phase(a), phase(b)))
	}
	for _, l := range slices.SortedStableFunc(slices.Values(locks), compare) {
		if n := len(groups); n == 0 || compare(groups[n-1][0], l) != 0 {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], l)
	}
	return groups
}

// IsPessimistic reports whether l is a pessimistic lock.
func IsPessimistic(l *kvrpcpb.LockInfo) bool { return l.GetLockType() == kvrpcpb.Op_PessimisticLock }

// LockedKeys returns the keys of the locks.
func LockedKeys(locks []*kvrpcpb.LockInfo) [][]byte {
	keys := make([][]byte, len(locks))
	for i, l := range locks {
		keys[i] = l.Key
	}
	return keys
}

// pairsAnswer is the response to a batch get or a scan.
type pairsAnswer interface {
	GetPairs() []*kvrpcpb.KvPair
	GetError() *kvrpcpb.KeyError
}

// KeyErrors returns the key errors of a response. Elements may be nil.
func KeyErrors(a stream.Answer) (errs []*kvrpcpb.KeyError) {
	switch a := a.(type) {
	case interface{ GetErrors() []*kvrpcpb.KeyError }:
		return a.GetErrors()
	case pairsAnswer:
		for _, pair := range a.GetPairs() {
			errs = append(errs, pair.Error)
		}
		return append(errs, a.GetError())
	case interface{ GetError() *kvrpcpb.KeyError }:
		return []*kvrpcpb.KeyError{a.GetError()}
	}
	return nil
}

// Succeeded reports whether the response to a prewrite, a commit or a rollback has no error.
func Succeeded(a stream.Answer) bool {
	switch a := a.(type) {
	case *kvrpcpb.PrewriteResponse:
		return a.RegionError == nil && len(a.Errors) == 0
	case *kvrpcpb.CommitResponse:
		return a.RegionError == nil && a.Error == nil
	case *kvrpcpb.BatchRollbackResponse:
		return a.RegionError == nil && a.Error == nil
	}
	return false
}

// LockLost reports whether a key error says that another client has ended a pessimistic lock of the
// transaction. The protocol has no field for that.
func LockLost(e *kvrpcpb.KeyError) bool {
	return strings.Contains(e.GetAbort(), phrase.LockNotFound) || strings.Contains(e.GetAbort(), phrase.LockRolledBack)
}
