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
	p := &proposal{Ledger: l, locks: map[string]mvcc.Lock{}}
	if err := withReader(e, func(r *mvcc.Reader) (err error) {
		for _, op := range b.Ops() {
			switch {
			case err != nil:
			case op.CF == engine.Lock:
				err = p.addLock(r, op)
			case op.CF == engine.Write && !op.Delete:
				err = p.addVersion(r, op)
			}
		}
		return err
	}); err != nil {
		l.world.Fail("%v", err)
	}
	return func() {
		for _, check := range p.checks {
			check()
		}
	}
}

// A proposal collects the checks of one write.
type proposal struct {
	*Ledger
	locks  map[string]mvcc.Lock // as its operations so far leave them; a deleted lock is zero
	checks []func()
}

func (p *proposal) lock(r *mvcc.Reader, stored []byte) (lock mvcc.Lock, err error) {
	lock, changed := p.locks[string(stored)]
	if !changed {
		lock, _, err = r.Lock(stored)
	}
	return lock, err
}

func (p *proposal) addLock(r *mvcc.Reader, op engine.Op) error {
	var now mvcc.Lock
	var end mvcc.End
	was, err := p.lock(r, op.Key)
	if err == nil && !op.Delete {
		now, err = mvcc.DecodeLock(op.Key, op.Value)
	}
	if err == nil && now.Kind == mvcc.Pessimistic {
		end, err = r.End(op.Key, now.Start)
	}
	if op.Delete && was.Kind == mvcc.Pessimistic {
		p.known[was.Start].released = true // even if the outcome of the write stays unknown
	}
	key, _ := mvcc.DecodeKey(op.Key)
	p.locks[string(op.Key)], p.checks = now, append(p.checks, func() {
		switch {
		case end.RolledBack || end.Commit != 0:
			p.world.Fail("transaction %d locks %q after its end there", now.Start, key)
		case was.Start == 0:
		case !op.Delete:
			p.onRelock(key, &was, &now)
		case was.Kind != mvcc.Pessimistic && !p.known[was.Start].decided:
			p.world.Fail("the prewrite lock of transaction %d on %q is removed without an outcome", was.Start, key)
		}
	})
	return err
}

func (p *proposal) addVersion(r *mvcc.Reader, op engine.Op) error {
	stored, commit := splitRow(op.Key)
	if commit == frontRow {
		return nil
	}
	held, err := p.lock(r, stored)
	if err == nil {
		err = p.addExpiry(op, held)
	}
	if held.Start == 0 {
		return err
	}
	key, _ := mvcc.DecodeKey(stored)
	id := string(stored)
	p.checks = append(p.checks, func() {
		if s := p.known[held.Start]; s.commit != commit || s.write(key) == nil {
			p.world.Fail("%q is committed at %d while transaction %d holds it", key, commit, held.Start)
		} else if left, changed := p.locks[id]; !changed || left.Start == held.Start {
			p.world.Fail("transaction %d commits %q, and its lock remains", held.Start, key)
		}
	})
	return err
}

func (l *Ledger) onRelock(key []byte, was, now *mvcc.Lock) {
	switch {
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
		waiter, holder, key := l.known[wait.Txn], l.known[wait.WaitForTxn], wait.Key
		if wait.WaitForTxn != d.WaitChain[(i+1)%n].Txn || waiter == nil || waiter.locks[string(key)] == 0 ||
			holder == nil || holder.locks[string(key)] == 0 && holder.writes[string(key)] == nil {
			l.world.Fail("transaction %d gets a deadlock whose chain is no ring of waits: %v", q.StartVersion, d)
			return
		}
		machines[waiter.locks[string(key)]] = true
	}
	if len(machines) > 1 {
		l.tally.Counts[sim.DeadlocksAcrossStores]++
	}
}
