package raftstore

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// applyWorker owns the appliers whose region ids hash to it. A round turns
// everything queued into as few engine batches as possible.
type applyWorker struct {
	store   *Store
	tasks   loop.Queue[apply.Task]
	waiting atomic.Int64 // bytes of entries in tasks, and in those of the present round

	appliers map[uint64]*apply.Applier // by region
	parked   map[uint64][]apply.Task   // by region: they wait until something else is done for it
	round    *apply.Round
	counted  apply.Counters // what of the round's counters has been published
	taken    []apply.Task
}

func newApplyWorker(s *Store) *applyWorker {
	w := &applyWorker{
		store:    s,
		tasks:    loop.NewQueue[apply.Task](),
		appliers: map[uint64]*apply.Applier{},
		parked:   map[uint64][]apply.Task{},
		round:    apply.NewRound(s.options.Engine, s.onApplied),
	}
	w.round.Store = s.options.StoreID
	w.round.OnBatch = s.options.Events.OnBatch
	w.round.OnHash = s.offerHash
	return w
}

func (w *applyWorker) Woken() <-chan struct{} { return w.tasks.Woken() }

// hand queues a task; a worker that has ended answers at once.
func (w *applyWorker) hand(t apply.Task) {
	w.waiting.Add(bytesOf(t))
	if !w.tasks.Push(t) {
		w.abort(t)
	}
}

// bytesOf is what a task takes in memory beside a little.
func bytesOf(t apply.Task) (n int64) {
	if t, ok := t.(*apply.Entries); ok {
		for _, e := range t.Entries {
			n += int64(len(e.Data))
		}
	}
	return n
}

// waitsForApply is how many bytes of entries wait for the engine. Those that wait for
// something else of their region do not count: it may have to arrive.
func (s *Store) waitsForApply() (bytes int64) {
	for _, w := range s.applyWorkers {
		bytes += w.waiting.Load()
	}
	return bytes
}

// Step is one round.
func (w *applyWorker) Step() bool {
	w.taken = w.tasks.Take(w.taken)
	if len(w.taken) == 0 {
		return false
	}
	began, bytes := w.store.now(), int64(0)
	for _, task := range w.taken {
		bytes += bytesOf(task)
	}
	defer func() { w.waiting.Add(-bytes) }()
	for i, task := range w.taken {
		if err := w.do(task); err != nil {
			w.fail(err, w.taken[i+1:])
			return true
		}
	}
	if err := w.round.Write(); err != nil {
		w.fail(err, nil)
		return true
	}
	w.publish()
	w.store.metrics.applyLog.Observe((w.store.now() - began).Seconds())
	return true
}

// onApplied publishes how far a region is applied.
func (s *Store) onApplied(r apply.Result) {
	if m := s.router.find(r.Region); m != nil {
		m.published.ShowApplied(r.Index)
		m.send(&peer.Applied{Result: r})
	}
}

func (w *applyWorker) do(t apply.Task) error {
	if d, ok := t.(*apply.Destroy); ok && d.Halted {
		w.abortAll(w.parked[d.Region])
		delete(w.parked, d.Region)
	}
	if waiting, parked := w.parked[t.RegionID()]; parked && !ends(t) {
		w.parked[t.RegionID()] = append(waiting, t)
		return nil
	}
	switch t := t.(type) {
	case *apply.Open:
		w.appliers[t.Applier.Region().Id] = t.Applier
	case *apply.Entries:
		if seen := w.store.options.Events.OnEntries; seen != nil {
			seen(t.Region, t.Entries)
		}
		return w.apply(t)
	case *apply.Capture:
		return w.capture(t)
	case *apply.Install:
		return w.install(t)
	case *apply.Finish:
		return w.finish(t)
	case *apply.Release:
		return w.release(t)
	case *apply.TakeOver:
		return w.takeOver(t)
	case *apply.Destroy:
		return w.destroy(t)
	}
	return nil
}

// ends says whether a task is what the others of its region wait for.
func ends(t apply.Task) bool {
	_, finish := t.(*apply.Finish)
	_, takeOver := t.(*apply.TakeOver)
	return finish || takeOver
}

// fail ends the store: what is staged or queued may be applied after a restart.
func (w *applyWorker) fail(err error, rest []apply.Task) {
	w.store.fail(err)
	w.round.Abort(w.undetermined(0))
	for _, task := range rest {
		w.abort(task)
	}
}

// abort answers those who wait for a task that will not be done.
func (w *applyWorker) abort(t apply.Task) {
	switch t := t.(type) {
	case *apply.Entries:
		t.Abort(w.undetermined(t.Region))
	case *apply.Open, *apply.Capture, *apply.Install, *apply.Finish, *apply.Release, *apply.TakeOver, *apply.Destroy:
	}
}

func (w *applyWorker) undetermined(id uint64) error {
	return &region.Undetermined{Region: id, Why: "the store stopped before the write was applied"}
}

func (w *applyWorker) Stop() {
	for _, task := range w.tasks.Close() {
		w.abort(task)
	}
	for _, id := range slices.Sorted(maps.Keys(w.parked)) {
		w.abortAll(w.parked[id])
	}
}

func (w *applyWorker) abortAll(tasks []apply.Task) {
	for _, task := range tasks {
		w.abort(task)
	}
}

// doAll does tasks that have waited.
func (w *applyWorker) doAll(tasks []apply.Task) error {
	for i, t := range tasks {
		if err := w.do(t); err != nil {
			w.abortAll(tasks[i+1:])
			return err
		}
	}
	return nil
}

// publish makes the round's counters readable.
func (w *applyWorker) publish() {
	now, before := w.round.Counters, w.counted
	w.counted = now
	c := &w.store.counters
	c.applied.Add(now.Entries - before.Entries)
	c.commands.Add(now.Commands - before.Commands)
	c.ops.Add(now.Ops - before.Ops)
	c.engineWrites.Add(now.Batches - before.Batches)
	c.engineBytes.Add(now.Bytes - before.Bytes)
	c.refusedAtApply.Add(now.Refused - before.Refused)
}
