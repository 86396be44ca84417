package stores

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pkg/errors"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/isolation"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/dialect"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

// rest waits until the clients have ended, lets garbage collection finish, lets a new client read
// everything, and judges the run. REQUIRES: the faults have ended.
func (t *transactions) rest() error {
	c := t.cluster
	t.collection.endTerm()
	if t.watches != nil {
		return t.catchUp()
	}
	if t.deadlines != nil {
		return t.expire()
	}
	if err := c.await("no rest", func() error { return cmp.Or(t.idle(), c.level()) }); err != nil {
		return err
	}
	t.requireLocks(t.ledger.MayRemain, "its client has not removed")
	t.oracle.offset += 2 * time.Minute // all locks and barriers expire
	none := func(uint64) bool { return false }
	if t.options.life > 0 {
		end := t.oracle.next()
		t.collection.beginTerm()
		if err := c.await("no end of collection", func() error { return t.collected(end) }); err != nil {
			return err
		}
		t.requireLocks(none, "garbage collection has not ended")
		t.collection.endTerm()
	}
	if end := t.oracle.last; t.options.watchClosed && c.options.config.Lease > 0 { // only a lease closes a region
		if err := c.await("no closed time", func() error { return t.closedUpTo(end) }); err != nil {
			return err
		}
	}
	read := errors.New("the last read does not end")
	p := t.newProcess()
	p.tasks.Start(func() {
		for ctx := context.Background(); read != nil; {
			read = cmp.Or(p.takeOver(ctx), p.scanEarlyKeys(ctx), t.workload.Finish(ctx, p.client))
		}
	})
	if err := c.await("no last read", func() error { return cmp.Or(read, c.level()) }); err != nil {
		return err
	}
	t.requireLocks(none, "the last client has not resolved")
	for _, p := range c.running[1:] {
		if _, err := ledger.Scrub(p.engine); err != nil {
			t.world.Fail("machine %d: %v", p.machine.ID, err)
		}
		p.count()
	}
	t.checkHistory()
	return t.world.Err()
}

// takeOver locks and releases every key that still has a lock which reads ignore.
func (p *txnProcess) takeOver(ctx context.Context) error {
	var keys [][]byte
	for _, store := range p.cluster.running[1:] {
		_ = ledger.EachLock(store.engine, func(stored []byte, l mvcc.Lock) error { // requireLocks reports damage
			if key, _ := mvcc.DecodeKey(stored); l.Kind == mvcc.Pessimistic || l.Kind == mvcc.LockOnly {
				keys = append(keys, key)
			}
			return nil
		})
	}
	slices.SortFunc(keys, bytes.Compare)
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		// The wait must end before the simulated connection gives the call up, or each lock takes the whole budget.
		tx, err := p.client.BeginWith(ctx, kv.TxOptions{Pessimistic: true, LockWait: p.cluster.txns.options.patience / 2})
		if err != nil {
			return err
		}
		_, _, err = tx.GetForUpdate(ctx, key)
		if err := cmp.Or(err, tx.Rollback(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// clientsIdle returns an error while a task of a client runs.
func (t *transactions) clientsIdle() error {
	for _, p := range t.processes {
		if n := p.tasks.Len(); n > 0 {
			return errors.Errorf("a client has %d tasks", n)
		}
	}
	return nil
}

// idle returns an error while a task of a client or a store runs, or a message is on its way.
func (t *transactions) idle() error {
	if err := t.clientsIdle(); err != nil {
		return err
	}
	for _, p := range t.cluster.running[1:] {
		if p != nil && (len(p.service.open) > 0 || p.service.sweeping) {
			return errors.Errorf("machine %d collects, or serves %d requests", p.machine.ID, len(p.service.open))
		}
		if p != nil && (!p.service.executor.Waits().Empty() || p.service.executor.Waits().Busy()) {
			return errors.Errorf("machine %d has no request, and still a waiter or a task of its queues", p.machine.ID)
		}
	}
	if t.underWay > 0 {
		return errors.Errorf("%d messages are on their way", t.underWay)
	}
	return nil
}

// collected returns an error until collection has passed the end of all transactions, and no store has garbage.
func (t *transactions) collected(end uint64) error {
	if point := t.ledger.CollectPoint; point < end {
		return errors.Errorf("stores may delete up to %d, and not yet up to %d", point, end)
	}
	if err := t.cluster.level(); err != nil {
		return err
	}
	for _, p := range t.cluster.running[1:] {
		if garbage, err := ledger.Scrub(p.engine); err != nil || garbage > 0 {
			return errors.Errorf("machine %d has %d rows of garbage, or damage: %v", p.machine.ID, garbage, err)
		}
	}
	return nil
}

// requireLocks fails the run if a store has a lock of a transaction that is not allowed one.
func (t *transactions) requireLocks(allowed func(start uint64) bool, complaint string) {
	for _, p := range t.cluster.running[1:] {
		if err := ledger.EachLock(p.engine, func(key []byte, l mvcc.Lock) error {
			if !allowed(l.Start) {
				return fmt.Errorf("transaction %d has a lock on %q that %s", l.Start, key, complaint)
			}
			return nil
		}); err != nil {
			t.world.Fail("machine %d: %v", p.machine.ID, err)
		}
	}
}

// checkHistory checks what the clients have seen, and compares the outcomes that they were told with the ledger.
func (t *transactions) checkHistory() {
	for _, told := range t.workload.History() {
		if commit, known := t.ledger.Outcome(told.Start); known && !told.Past && told.Outcome != isolation.Unknown && told.Commit != commit {
			t.world.Fail("transaction %d has the outcome %d, and its client was told %d (0 is a rollback): %s", told.Start, commit, told.Commit, told.Error)
		}
	}
	report, counts := t.workload.Check(), &t.cluster.tally.Counts
	if slices.ContainsFunc(t.options.dialects, func(d dialect.Dialect) bool { return d.Causal }) { // which gives up that order
		report.Findings = slices.DeleteFunc(report.Findings, func(f isolation.Finding) bool { return f.Anomaly == workload.EarlyCommit })
	}
	if len(report.Findings) > 0 {
		t.world.Fail("%d anomalies; the first: %v", len(report.Findings), report.Findings[0])
	}
	counts[sim.Transactions], counts[sim.FailedTransactions] = uint64(report.Committed), uint64(report.Failed)
	if counts[sim.WriteSkews] = uint64(report.WriteSkews); t.options.protected() {
		if counts[sim.ProtectedTransactions] = uint64(report.Wrote); report.WriteSkews > 0 {
			t.world.Fail("%d write skews, although all transactions protect their reads", report.WriteSkews)
		}
	}
}
