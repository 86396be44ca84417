package gate

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// In TiKV's protocol, a store believes a reader that says whether a lock has expired, and whether
// its transaction has committed. A user who may only back up is not trusted with that. It gets past
// locks with two neutral requests, whose senders have no say in the outcome:
//
//   - A CheckTxnStatus that can end no lock. At most, it makes a live transaction commit after the
//     reader's timestamp.
//   - A delegated ResolveLock. The store reads the locks itself, and resolves them as a client of
//     its own cluster, with a timestamp from the scheduler.

// isNeutral reports whether a command is one of these.
func isNeutral(m Message) bool {
	switch m := m.(type) {
	case *kvrpcpb.CheckTxnStatusRequest:
		// No lock has expired at time 0. Without ResolvingPessimisticLock, the store would remove a
		// pessimistic lock that names another primary key. Without VerifyIsPrimary, or with
		// ForceSyncCommit, it would push locks whose commit timestamp may be fixed already.
		return m.CurrentTs == 0 && !m.RollbackIfNotExist &&
			m.ResolvingPessimisticLock && m.VerifyIsPrimary && !m.ForceSyncCommit
	case *kvrpcpb.ResolveLockRequest:
		return extpb.ResolveLockRequest(m).DelegatedStart() != 0
	}
	return false
}

// backsUp reports whether the caller's permission to back up covers a request.
func backsUp(x *keyspace.Index, who keyspace.Caller, r Request) bool {
	return (r.Op == Read || r.Op == ScanLocks || r.neutral) && x.MayBackUp(who)
}
