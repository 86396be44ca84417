package raftstore

import (
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// applyWorkerOptions connect an applyWorker to its store.
type applyWorkerOptions struct {
	round     *apply.Round // the worker's own
	engine    engine.Engine
	router    *router
	snapshots *worker.Snapshots // nil without Options.Snapshots
	arrivals  *arrivals

	workerOf    func(region uint64) *applyWorker
	claim       func(*apply.Claim) error
	onDestroyed func(region uint64, self *metapb.Peer, sequence uint64)
	onDissolved func(was *metapb.Region, heirs *apply.Heirs, sequence uint64) error
	onEntries   func(region uint64, entries []*eraftpb.Entry) // may be nil; see Events

	failStore    func(error)
	storeFailure func() error

	now      func() time.Duration
	logger   *slog.Logger
	counters *counters
	rounds   prometheus.Observer // the duration of each round
}

// applyWorker owns the appliers whose region ids hash to it. A round turns
// everything queued into as few engine batches as possible.
type applyWorker struct {
	applyWorkerOptions
	tasks   loop.Queue[apply.Task]
	waiting atomic.Int64 // bytes of entries in tasks, and in those of the present round

	appliers map[uint64]*apply.Applier // by region
	parked   map[uint64][]apply.Task   // by region: tasks that wait for an install or a merge's source
	counted  apply.Counters            // the round's counters at the last publish
	taken    []apply.Task
}

func newApplyWorker(o applyWorkerOptions) *applyWorker {
	return &applyWorker{
		applyWorkerOptions: o,
		tasks:              loop.NewQueue[apply.Task](),
		appliers:           map[uint64]*apply.Applier{},
		parked:             map[uint64][]apply.Task{},
	}
}

func (w *applyWorker) Woken() <-chan struct{} { return w.tasks.Woken() }

// submit queues a task. A stopped worker aborts it at once.
func (w *applyWorker) submit(t apply.Task) {
	w.waiting.Add(bytesOf(t))
	if !w.tasks.Push(t) {
		w.abort(t)
	}
}

// bytesOf returns the size of a task's entries.
func bytesOf(t apply.Task) (n int64) {
	if t, ok := t.(*apply.Entries); ok {
		for _, e := range t.Entries {
			n += int64(len(e.Data))
		}
	}
	return n
}

// waitsForApply returns the bytes of entries that wait for the engine. Parked entries do
// not count: they may wait for messages that the limit would keep out.
func (s *Store) waitsForApply() (bytes int64) {
	for _, w := range s.applyWorkers {
		bytes += w.waiting.Load()
	}
	return bytes
}

// Step runs one round.
func (w *applyWorker) Step() bool {
	w.taken = w.tasks.Take(w.taken)
	if len(w.taken) == 0 {
		return false
	}
	began, bytes := w.now(), int64(0)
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
	w.rounds.Observe((w.now() - began).Seconds())
	return true
}

// onApplied publishes a region's applied index and notifies its peer.
func (s *Store) onApplied(r apply.Result) {
	if m := s.router.find(r.Region); m != nil {
		m.published.ShowApplied(r.Index)
		if w := r.Written; w.Bytes > 0 {
			s.countWrite(m, w.Keys+w.Deletes, w.Bytes)
		}
		m.send(&peer.Applied{Result: r})
	}
}

func (w *applyWorker) do(t apply.Task) error {
	if d, ok := t.(*apply.Destroy); ok && d.Halted {
		w.abortAll(w.parked[d.Region])
		delete(w.parked, d.Region)
	}
	if waiting, parked := w.parked[t.RegionID()]; parked && !unparks(t) {
		w.parked[t.RegionID()] = append(waiting, t)
		return nil
	}
	switch t := t.(type) {
	case *apply.Open:
		w.appliers[t.Applier.Region().Id] = t.Applier
	case *apply.Entries:
		if w.onEntries != nil {
			w.onEntries(t.Region, t.Entries)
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
	case *apply.Hurry: // ends at the backlog
	}
	return nil
}

// unparks reports whether t is the task for which a region's parked tasks wait.
func unparks(t apply.Task) bool {
	_, finish := t.(*apply.Finish)
	_, takeOver := t.(*apply.TakeOver)
	return finish || takeOver
}

// fail stops the store. Staged and queued entries may still be applied after a restart.
func (w *applyWorker) fail(err error, rest []apply.Task) {
	w.failStore(err)
	w.round.Abort(w.undetermined(0))
	for _, task := range rest {
		w.abort(task)
	}
}

// abort answers the proposals of a task that will not run.
func (w *applyWorker) abort(t apply.Task) {
	switch t := t.(type) {
	case *apply.Entries:
		t.Abort(w.undetermined(t.Region))
	case *apply.Open, *apply.Capture, *apply.Install, *apply.Finish, *apply.Release, *apply.TakeOver, *apply.Destroy, *apply.Hurry:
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
	if w.storeFailure() != nil {
		return
	}
	if err := w.round.Close(); err != nil {
		w.logger.Warn("cannot write the apply states; the next start writes them", "err", err)
	}
}

func (w *applyWorker) abortAll(tasks []apply.Task) {
	for _, task := range tasks {
		w.abort(task)
	}
}

// doAll runs tasks in order. After an error it aborts the rest.
func (w *applyWorker) doAll(tasks []apply.Task) error {
	for i, t := range tasks {
		if err := w.do(t); err != nil {
			w.abortAll(tasks[i+1:])
			return err
		}
	}
	return nil
}

// publish adds the round's counters to the store's.
func (w *applyWorker) publish() {
	now, before := w.round.Counters, w.counted
	w.counted = now
	c := w.counters
	c.applied.Add(now.Entries - before.Entries)
	c.commands.Add(now.Commands - before.Commands)
	c.ops.Add(now.Ops - before.Ops)
	c.engineWrites.Add(now.Batches - before.Batches)
	c.engineBytes.Add(now.Bytes - before.Bytes)
	c.refusedAtApply.Add(now.Refused - before.Refused)
}

// apply applies entries. It parks the region at a merge that must wait for its source.
func (w *applyWorker) apply(t *apply.Entries) error {
	a := w.appliers[t.Region]
	if err := w.round.Apply(a, t); err != nil {
		return err
	}
	if c := a.Awaits(); c != nil {
		w.parked[t.Region] = []apply.Task{t}
		return w.claim(c)
	}
	return nil
}

// release takes the applier of a merge's source out of the round, and gives it to the target.
func (w *applyWorker) release(t *apply.Release) error {
	if err := w.round.Checkpoint(); err != nil {
		return err
	}
	a := w.appliers[t.Region]
	delete(w.appliers, t.Region)
	w.workerOf(t.Target).submit(&apply.TakeOver{Region: t.Target, Source: a, Origin: t.Origin, Damaged: t.Damaged})
	return nil
}

// takeOver gives a target its source's applier, and resumes the target's parked tasks.
func (w *applyWorker) takeOver(t *apply.TakeOver) error {
	a := w.appliers[t.Region]
	if a == nil || a.Awaits() == nil {
		return errors.Errorf("region %d: received a merge source that it has not claimed", t.Region)
	}
	a.Give(t)
	waiting := w.parked[t.Region]
	delete(w.parked, t.Region)
	if err := w.apply(waiting[0].(*apply.Entries)); err != nil {
		w.abortAll(waiting[1:])
		return err
	}
	return w.doAll(waiting[1:])
}

// capture takes a view between two batches, and queues the build of a region's snapshot from it.
func (w *applyWorker) capture(t *apply.Capture) error {
	// The applied index covers the staged writes, so the view must contain them.
	if err := w.round.Write(); err != nil {
		return err
	}
	id, a := t.Region, w.appliers[t.Region]
	if a.Merging() != nil {
		// A snapshot cannot carry the merge state that has closed the region.
		w.router.send(id, &peer.SnapshotBuilt{Err: &region.Merging{Region: id}})
		return nil
	}
	source, err := a.Source(peer.MembersOf(a.Region()))
	if err != nil {
		return err
	}
	source.EstimatedBytes = int64(t.Bytes)
	source.View = w.engine.Snapshot()
	w.snapshots.Build(worker.Build{Source: source, Snapshot: apply.Snapshot{Region: a.Region(), Floor: a.Floor(), ResetTime: a.ResetTime()}})
	return nil
}

// install queues the replacement of a region's rows by a snapshot. The region's tasks are
// parked until finish; other regions continue.
func (w *applyWorker) install(t *apply.Install) error {
	if err := w.round.Write(); err != nil {
		return err
	}
	arrived := w.arrivals.find(t.Region)
	if arrived == nil || arrived.snapshot.Manifest.Key != t.Snapshot.Manifest.Key {
		panic(errors.Errorf("region %d: snapshot file was released before its install", t.Region))
	}
	w.parked[t.Region] = nil
	w.snapshots.Install(worker.Installation{
		Snapshot: t.Snapshot, Handle: arrived.handle, Clear: recovery.Ranges(w.appliers[t.Region].Region()),
	})
	return nil
}

// finish writes the state of an installed snapshot and unparks its region.
func (w *applyWorker) finish(t *apply.Finish) error {
	if err := w.round.Finish(w.appliers[t.Region], t.Snapshot); err != nil {
		return err
	}
	return w.unpark(t.Region)
}

// unpark runs a region's parked tasks.
func (w *applyWorker) unpark(id uint64) error {
	waiting := w.parked[id]
	delete(w.parked, id)
	return w.doAll(waiting)
}

// dissolve replaces a replica with its heirs.
func (w *applyWorker) dissolve(a *apply.Applier, t *apply.Destroy) error {
	sequence, err := w.round.Dissolve(a, t.Self, t.Heirs)
	if err != nil {
		return err
	}
	delete(w.appliers, t.Region)
	return w.onDissolved(a.Region(), t.Heirs, sequence)
}

// destroy writes a replica's tombstone and deletes a part of its rows. It queues the task
// again until no row is left.
func (w *applyWorker) destroy(t *apply.Destroy) error {
	a := w.appliers[t.Region]
	if t.Heirs != nil {
		return w.dissolve(a, t)
	}
	if t.PartlyInstalled != nil {
		done, err := w.round.SwitchRange(a, t.PartlyInstalled)
		if err != nil {
			return err
		}
		if !done {
			w.submit(t) // other regions' tasks run first
			return nil
		}
		t.PartlyInstalled = nil
	}
	if !t.Tombstoned {
		if err := w.round.WriteTombstone(a, t.Self); err != nil {
			return err
		}
		t.Tombstoned = true
	}
	done, sequence, err := w.round.Clear(a.Region())
	if err != nil {
		return err
	}
	if !done {
		w.submit(t) // other regions' tasks run first
		return nil
	}
	delete(w.appliers, t.Region)
	w.onDestroyed(t.Region, t.Self, sequence)
	return nil
}
