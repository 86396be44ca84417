package txnwire

import (
	"time"

	"github.com/dgryski/go-farm"
	"github.com/pingcap/kvproto/pkg/deadlock"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/internal/lockwait"
)

// mutationBytes is about the memory that a key of a waiting request takes beside its own bytes.
const mutationBytes = 160

// Wait returns how a request for locks wants to wait. A wait_timeout of 0 means the store's default,
// and a negative one not at all.
func Wait(req *kvrpcpb.PessimisticLockRequest, parked func()) lockwait.Request {
	timeout := lockwait.Longest
	if ms := req.WaitTimeout; ms != 0 && ms < timeout.Milliseconds() {
		timeout = time.Duration(max(ms, 0)) * time.Millisecond
	}
	return lockwait.Request{
		Timeout: timeout, First: req.IsFirstLock, Tag: req.Context.GetResourceGroupTag(),
		Bytes: req.Size() + len(req.Mutations)*mutationBytes, Parked: parked,
	}
}

// WaitEntries returns waits in TiKV's form, which has the farmhash fingerprint of each key.
func WaitEntries(waits []*waitpb.Wait) []*deadlock.WaitForEntry {
	entries := make([]*deadlock.WaitForEntry, len(waits))
	for i, w := range waits {
		entries[i] = &deadlock.WaitForEntry{
			Txn: w.Waiter, WaitForTxn: w.Holder, Key: w.Key, KeyHash: farm.Fingerprint64(w.Key),
			ResourceGroupTag: w.Tag, WaitTime: uint64(max(w.WaitedMicros, 0) / 1000),
		}
	}
	return entries
}

func timeoutError(e *lockwait.Timeout) *kvrpcpb.KeyError {
	info := LockInfo(&e.Locked)
	info.DurationToLastUpdateMs = uint64(e.Unchanged.Milliseconds())
	return &kvrpcpb.KeyError{Locked: info}
}

// deadlockError names the lock that the request has waited for, and the key by which its own
// transaction blocks the ring.
func deadlockError(e *lockwait.Deadlock) *kvrpcpb.KeyError {
	chain := WaitEntries(e.Chain)
	blocked, own := chain[len(chain)-2], chain[len(chain)-1]
	return &kvrpcpb.KeyError{Deadlock: &kvrpcpb.Deadlock{
		LockTs: own.WaitForTxn, LockKey: own.Key, DeadlockKey: blocked.Key, DeadlockKeyHash: blocked.KeyHash, WaitChain: chain,
	}}
}
