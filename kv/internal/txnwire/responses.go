package txnwire

import (
	"cmp"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// FillGet answers a get that found p, with its commit time if the client wants to know.
func FillGet(answer *kvrpcpb.GetResponse, p txn.Pair, found, commits bool) {
	answer.Value, answer.NotFound = p.Value, !found
	if p.Deadline != 0 {
		extpb.GetResponse(answer).AddDeadline(p.Deadline)
	}
	if commits {
		answer.CommitTs = p.Commit
	}
}

// Rows returns pairs as the protocol has them. A locked key is a row with an error.
func Rows(pairs []txn.Pair, commits bool) []*kvrpcpb.KvPair {
	all, out := make([]kvrpcpb.KvPair, len(pairs)), make([]*kvrpcpb.KvPair, len(pairs))
	for i := range pairs {
		p := &pairs[i]
		all[i].Key, all[i].Value = p.Key, p.Value
		if p.Deadline != 0 {
			extpb.KvPair(&all[i]).AddDeadline(p.Deadline)
		}
		if p.Locked != nil {
			all[i].Error, _ = KeyError(p.Locked)
		}
		if commits {
			all[i].CommitTs = p.Commit
		}
		out[i] = &all[i]
	}
	return out
}

// LockInfo returns a lock as the protocol has it, nil for none.
func LockInfo(l *percolator.Locked) *kvrpcpb.LockInfo {
	if l == nil {
		return nil
	}
	return &kvrpcpb.LockInfo{
		Key: l.Key, PrimaryLock: l.Lock.Primary, LockVersion: l.Lock.Start, LockTtl: l.Lock.TTL, TxnSize: l.Lock.TxnSize,
		LockType: opOf(l.Lock.Kind), MinCommitTs: l.Lock.MinCommit, UseAsyncCommit: l.Lock.Async, Secondaries: l.Lock.Secondaries,
		LockForUpdateTs: l.Lock.ForUpdate,
	}
}

// LockInfos returns locks as the protocol has them.
func LockInfos(locks []percolator.Locked) []*kvrpcpb.LockInfo {
	infos := make([]*kvrpcpb.LockInfo, len(locks))
	for i := range locks {
		infos[i] = LockInfo(&locks[i])
	}
	return infos
}

func opOf(k mvcc.Kind) kvrpcpb.Op {
	switch k {
	case mvcc.Delete:
		return kvrpcpb.Op_Del
	case mvcc.LockOnly:
		return kvrpcpb.Op_Lock
	case mvcc.Pessimistic:
		return kvrpcpb.Op_PessimisticLock
	case mvcc.Put:
	}
	return kvrpcpb.Op_Put
}

// MvccInfo returns the history of a key, the newest first.
func MvccInfo(h txn.History) *kvrpcpb.MvccInfo {
	info := new(kvrpcpb.MvccInfo)
	if l := h.Lock; l != nil {
		info.Lock = &kvrpcpb.MvccLock{
			Type: opOf(l.Kind), StartTs: l.Start, Primary: l.Primary, Ttl: l.TTL, TxnSize: l.TxnSize,
			UseAsyncCommit: l.Async, Secondaries: l.Secondaries, ForUpdateTs: l.ForUpdate,
		}
		if !l.Long {
			info.Lock.ShortValue = l.Value
		}
	}
	// Rollbacks are added first, and the sort is stable: a transaction that starts at the timestamp of a commit sees that
	// commit, so its rollback is the newer record.
	for _, start := range h.RolledBack {
		info.Writes = append(info.Writes, &kvrpcpb.MvccWrite{Type: kvrpcpb.Op_Rollback, StartTs: start, CommitTs: start})
	}
	for _, v := range h.Versions {
		w := &kvrpcpb.MvccWrite{Type: opOf(v.Kind), StartTs: v.Start, CommitTs: v.Commit}
		if v.Deadline != 0 {
			extpb.MvccWrite(w).AddDeadline(v.Deadline)
		}
		if len(v.Value) <= mvcc.ValueInline {
			w.ShortValue = v.Value
		} else {
			info.Values = append(info.Values, &kvrpcpb.MvccValue{StartTs: v.Start, Value: v.Value})
		}
		info.Writes = append(info.Writes, w)
	}
	for _, v := range h.Locked {
		info.Writes = append(info.Writes, &kvrpcpb.MvccWrite{Type: kvrpcpb.Op_Lock, StartTs: v.Start, CommitTs: v.Commit})
	}
	slices.SortStableFunc(info.Writes, func(a, b *kvrpcpb.MvccWrite) int { return cmp.Compare(b.CommitTs, a.CommitTs) })
	return info
}
