package ledger

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
)

// OnWrite compares a write that a leader proposes with the locks in its engine. A lock excludes the
// locks and versions of other transactions, ends with its own version, and never loses time. The
// result judges the write, and must be called only if it has been applied.
//
// The batches of an engine cannot show this, because they omit locks that they also delete.
func (l *Ledger) OnWrite(e engine.Engine, b *engine.Batch) (applied func()) {
	var checks []func()
	changed, ops := map[string]mvcc.Lock{}, b.Ops() // a deleted lock is zero
	err := withReader(e, func(r *mvcc.Reader) (err error) {
		for _, op := range ops {
			stored, commit := op.Key, uint64(0)
			if op.CF == engine.Write && !op.Delete {
				stored, commit = splitRow(op.Key)
			}
			if op.CF != engine.Lock && (commit == 0 || commit == frontRow) {
				continue
			}
			var now mvcc.Lock
			was, known := changed[string(stored)]
			if !known {
				was, _, err = r.Lock(stored)
			}
			if err == nil && op.CF == engine.Lock && !op.Delete {
				now, err = mvcc.DecodeLock(stored, op.Value)
			}
			if err != nil {
				return err
			}
			key, _ := mvcc.DecodeKey(stored)
			if op.CF == engine.Lock {
				changed[string(stored)] = now
				checks = append(checks, func() { l.onRelock(key, &was, &now) })
			} else if was.Start != 0 {
				checks = append(checks, func() {
					left, touched := changed[string(stored)]
					l.onCommitOver(key, was.Start, commit, touched && left.Start != was.Start)
				})
			}
		}
		return nil
	})
	if err != nil {
		l.world.Fail("%v", err)
	}
	return func() {
		for _, check := range checks {
			check()
		}
	}
}

// onCommitOver judges a version of a key that a transaction held.
func (l *Ledger) onCommitOver(key []byte, holder, commit uint64, unlocked bool) {
	if s := l.known[holder]; s.commit != commit || s.write(key) == nil {
		l.world.Fail("%q is committed at %d while transaction %d holds it", key, commit, holder)
	} else if !unlocked {
		l.world.Fail("transaction %d commits %q, and its lock remains", holder, key)
	}
}

func (l *Ledger) onRelock(key []byte, was, now *mvcc.Lock) {
	switch {
	case was.Start == 0 || now.Start == 0:
	case now.Start != was.Start:
		l.world.Fail("transaction %d locks %q, which transaction %d holds", now.Start, key, was.Start)
	case now.Kind == mvcc.Pessimistic && (was.Kind != mvcc.Pessimistic || now.ForUpdate < was.ForUpdate):
		l.world.Fail("transaction %d replaces its lock on %q by an earlier pessimistic one", now.Start, key)
	case now.TTL < was.TTL || now.MinCommit < was.MinCommit:
		l.world.Fail("the lock of transaction %d on %q had the time to live %d and the minimum commit time %d, and gets %d and %d",
			now.Start, key, was.TTL, was.MinCommit, now.TTL, now.MinCommit)
	}
}

// onLocked judges the response to a pessimistic lock.
func (l *Ledger) onLocked(in *Arrival, q *kvrpcpb.PessimisticLockRequest, a *kvrpcpb.PessimisticLockResponse) {
	for _, e := range a.Errors {
		if e.Deadlock != nil {
			l.onDeadlock(q, e.Deadlock)
		}
	}
	if len(a.Errors) > 0 {
		return
	}
	values := a.Values
	for _, r := range a.Results {
		if values = append(values, r.Value); r.LockedWithConflictTs != 0 {
			l.tally.Counts[sim.ForcedLocks]++
		}
	}
	l.tally.Counts[sim.PessimisticLocks]++
	if !q.ReturnValues {
		return
	}
	if len(values) != len(q.Mutations) {
		l.world.Fail("a locking read of %d keys returns %d values", len(q.Mutations), len(values))
		return
	}
	for i, m := range q.Mutations {
		l.onNewest(m.Key, in.commits[i], values[i])
	}
}

// onUnlock checks a request that removes the pessimistic locks of another client's transaction.
func (l *Ledger) onUnlock(from *Client, start uint64) {
	if s := l.known[start]; s.owner != from && !s.decided && !s.abandoned && start > l.CollectPoint {
		l.world.Fail("a client removes a pessimistic lock of transaction %d, which no store has declared ended", start)
	}
}

// onDeadlock checks that a wait chain is a ring of waits that were asked for, and ends with the victim's.
func (l *Ledger) onDeadlock(q *kvrpcpb.PessimisticLockRequest, d *kvrpcpb.Deadlock) {
	l.tally.Counts[sim.Deadlocks]++
	n, machines := len(d.WaitChain), map[int]bool{}
	if n < 2 || d.WaitChain[n-1].Txn != q.StartVersion || d.WaitChain[n-1].WaitForTxn != d.LockTs || !bytes.Equal(d.WaitChain[n-1].Key, d.LockKey) {
		l.world.Fail("transaction %d gets a deadlock whose chain does not end with its own wait: %v", q.StartVersion, d)
	}
	for i, wait := range d.WaitChain {
		waiter, holder, key := l.known[wait.Txn], l.known[wait.WaitForTxn], string(wait.Key)
		if wait.WaitForTxn != d.WaitChain[(i+1)%n].Txn || waiter == nil || waiter.locks[key] == 0 ||
			holder == nil || holder.locks[key] == 0 && holder.writes[key] == nil {
			l.world.Fail("transaction %d gets a deadlock whose chain is no ring of waits: %v", q.StartVersion, d)
			return
		}
		machines[waiter.locks[key]] = true
	}
	if len(machines) > 1 {
		l.tally.Counts[sim.DeadlocksAcrossStores]++
	}
}
