package stores

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/engine"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/deadlines"
)

// Expiry is Transactions with the workload, the clocks and the judge of package deadlines. The faults
// last for a quarter of the run's length, and regions change more often.
func Expiry(run sim.Run) sim.Report {
	run.Length /= 4
	w := sim.NewWorld(run.Seed, run.Line)
	o, r := drawAll(w), w.Rand(forTransactions)
	o.drawTransactions(r)

	o.machines, o.replicas, o.clients = min(o.machines, 4), min(o.replicas, 3), 3
	o.gap, o.checkGap, o.applyDelay, o.briefFaults = o.gap/2, time.Hour, o.applyDelay/4, true
	o.operators[split], o.operators[merge] = true, true
	if r.IntN(3) == 0 { // moves hinder merges
		o.operators, o.apart = [operatorKinds]bool{transferLeader: true, split: true, merge: true}, false
	}

	t := o.txn
	t.deadlines = deadlines.Draw(r)
	t.tasks, t.settles = 2, false
	t.life, t.upsetGap, t.linger = t.life*4, t.upsetGap*4, t.linger/4
	t.dawdlePerMille, t.dawdle = r.IntN(300), 300*time.Millisecond
	return play(run, w, o)
}

// startDeadlines starts the wall clocks and the judge, if the run has deadlines.
func (t *transactions) startDeadlines() {
	if t.options.deadlines == nil {
		return
	}
	t.deadlines = deadlines.Start(t.options.deadlines, deadlines.Cluster{
		Site: t.cluster.Site, Rand: t.rand, Tally: &t.cluster.tally, Ledger: t.ledger, Keys: registerKeys[:],
		LastTimestamp: func() uint64 { return t.oracle.last },
		Resting:       func() bool { return t.cluster.resting },
	})
	t.oracle.wall = t.deadlines.SchedulerTime
}

// withIndex returns the engine for a starting store, which in a run with deadlines has their index.
func (p *process) withIndex(e engine.Engine) engine.Engine {
	if t := p.cluster.txns; t != nil && t.deadlines != nil {
		p.service.expiry, e = t.deadlines.NewStore(p.machine, e)
	}
	return e
}

// startExpirer starts to delete due keys. To end their locks, the store is a client of its cluster.
func (s *service) startExpirer() {
	c := s.process.cluster
	self := &txnProcess{transactions: c.txns, tasks: s.tasks}
	s.expiry.Start(deadlines.Parts{
		Tasks: s.tasks, Store: s.process.store, Executor: s.executor, Timestamp: s.timestamp, Logger: c.logger(),
		Client: kv.New(self, kv.Options{Env: s.tasks, Transport: self, Logger: c.txns.ledger.Logger()}),
	})
}

// expire ends a run with deadlines. Collection has ended and the scan comes last, so the stores must
// resolve the abandoned locks of due keys.
func (t *transactions) expire() error {
	c := t.cluster
	if err := c.await("no rest", func() error { return cmp.Or(t.clientsIdle(), c.level()) }); err != nil {
		return err
	}
	if err := t.awaitExpiry(); err != nil {
		return err
	}
	t.deadlines.PassAllDeadlines()
	if err := t.awaitExpiry(); err != nil {
		return err
	}

	read := errors.New("the last read does not end")
	p := t.newProcess()
	p.tasks.Start(func() {
		for ctx := context.Background(); read != nil && p.tasks.Sleep(ctx, restLook) == nil; {
			read = t.deadlines.Scan(ctx, p.client)
		}
	})
	if err := c.await("no last read", func() error { return cmp.Or(read, c.level()) }); err != nil {
		return err
	}

	for _, p := range c.running[1:] {
		p.count()
	}
	return nil
}

func (t *transactions) awaitExpiry() error {
	healthy := t.deadlines.Now()
	return t.cluster.await("no expiry", func() error { return t.deadlines.Pending(healthy, t.locked) })
}

// locked reports whether any replica has a lock on a key.
func (t *transactions) locked(key string) bool {
	return slices.ContainsFunc(t.cluster.running[1:], func(p *process) bool {
		view := p.engine.Snapshot()
		defer view.Close()
		_, found, _ := view.Get(engine.Lock, mvcc.EncodeKey([]byte(key))) // memory does not fail
		return found
	})
}
