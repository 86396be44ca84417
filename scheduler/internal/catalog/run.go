package catalog

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
)

const (
	// Run does not hear of splits, so its pauses are short after a change, and then grow.
	minPause = 4 * time.Millisecond
	maxPause = time.Second

	// splitAgainAfter is the pause after a store has rejected a split.
	splitAgainAfter = 3 * time.Second

	warnEvery = time.Minute
	eventKind = "keyspace"
)

// Run takes the steps of creations, drops, quotas and an adoption until the term ends.
func (k *Keeper) Run() {
	defer k.jobs.Wait()
	var warned time.Time
	for pause := minPause; k.term.Err() == nil; {
		if err := k.step(); err != nil && k.term.Err() == nil && time.Since(warned) >= warnEvery {
			warned = time.Now()
			k.o.Logger.Warn("cannot change the catalog of keyspaces, trying again", "err", err)
		}
		select {
		case <-k.wake:
			pause = minPause
		case <-time.After(pause):
			pause = min(pause+pause/2, maxPause)
		case <-k.term.Done():
		}
	}
}

func (k *Keeper) step() error {
	if err := k.writing.Acquire(k.term); err != nil {
		return err
	}
	defer k.writing.Release()
	ctx, cancel := context.WithTimeout(k.term, writeTimeout)
	defer cancel()
	if err := k.settle(ctx); err != nil {
		return err
	}
	lost, err := k.finishAdoption(ctx)
	if known := k.lost.Swap(lost); lost && !known {
		k.o.Logger.Error("no store has a copy of the keyspaces and rights: start a store that has one, or see flotilla keyspace accept-loss --help")
	}
	if err != nil || len(k.current.Load().index.Keyspaces) == 0 || !k.upToDate() {
		return err
	}
	w := k.world()
	if err := k.carryOut(ctx, w.View, k.machine.Next(w)); err != nil {
		return err
	}
	return k.sizes.save(ctx, k.o.KV, w.View.Now)
}

func (k *Keeper) world() lifecycle.World {
	r := k.current.Load()
	earliest, _ := k.timeBounds()
	w := lifecycle.World{Index: r.index, View: k.o.Cluster.View(), Now: earliest, Confirmed: make(map[uint64]uint64)}
	w.Sizes = k.sizes.measure(w.Index, w.View, maxPause)
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, s := range k.stores {
		w.Confirmed[id] = s.enforces(r)
	}
	return w
}

// carryOut acts on a plan. REQUIRES: k.writing.
func (k *Keeper) carryOut(ctx context.Context, v *cluster.View, p lifecycle.Plan) error {
	k.o.Split(v, p.Splits, v.Now.Add(-splitAgainAfter))
	working := k.working
	for _, j := range p.Jobs {
		k.jobs.Add(1)
		k.o.Env.Go(func() { k.work(working, j) })
	}
	k.mu.Lock()
	if k.waits = p.Waits; p.Undone != nil {
		k.undone = p.Undone
	}
	k.mu.Unlock()
	if p.Catalog == nil {
		return nil
	}
	next, err := k.successor(p.Catalog)
	if err != nil {
		return err
	}
	if err := k.store(ctx, next); err != nil {
		return err
	}
	for _, text := range p.Events {
		k.note(text)
	}
	return nil
}

func (k *Keeper) work(ctx context.Context, j *lifecycle.Job) {
	defer k.jobs.Done()
	err := k.o.Work(ctx, j)
	if k.writing.Acquire(k.term) == nil {
		j.Finish(err, k.o.Env.Now())
		k.writing.Release()
		k.notify()
	}
}

// note reports what the scheduler has done by itself.
func (k *Keeper) note(text string) {
	k.o.Logger.Info(text)
	k.o.Event(k.term, eventKind, text)
}

// Waits says what the creation or the drop of a keyspace waits for, or returns "".
func (k *Keeper) Waits(id uint32) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.waits[id]
}
