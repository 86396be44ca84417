package lockwait

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// watchInterval is the time between two checks of a region that has waiters. A backend announces a
// change of leader, but no split or merge.
const watchInterval = 50 * time.Millisecond

// watch is the task that checks a region for the waiters that have named it in the same way.
type watch struct {
	ref     region.Ref
	waiters int
	cancel  context.CancelFunc
}

// watchRegion counts a new waiter of a region. REQUIRES: t.mu.
func (t *Table) watchRegion(ref region.Ref) *watch {
	w := t.watches[ref]
	if w == nil {
		ctx, cancel := context.WithCancel(context.Background())
		w = &watch{ref: ref, cancel: cancel}
		t.watches[ref] = w
		t.start(func() { t.check(ctx, w) })
	}
	w.waiters++
	return w
}

// unwatch undoes watchRegion. REQUIRES: t.mu.
func (t *Table) unwatch(w *watch) {
	if w.waiters--; w.waiters == 0 {
		w.cancel()
		delete(t.watches, w.ref)
	}
}

func (t *Table) check(ctx context.Context, watched *watch) {
	for t.o.Env.Sleep(ctx, watchInterval) == nil {
		if err := t.o.Check(ctx, watched.ref); err != nil && ctx.Err() == nil {
			t.mu.Lock()
			t.end(err, func(w *Waiter) bool { return w.watch == watched })
			t.mu.Unlock()
		}
	}
}

// OnLead ends the waiters of a region whose leader has changed, because other stores may write its
// locks now. It is for backend.Backend.OnLead.
func (t *Table) OnLead(id, term uint64) {
	if t.Empty() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end(&region.StaleCommand{Region: id, Term: term}, func(w *Waiter) bool { return w.request.Ref.Region == id })
}
