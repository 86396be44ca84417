package watches

import (
	"context"
	"errors"
	"fmt"
	"time"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/tests/sim"
)

// watcher is an application that runs one watch after another.
type watcher struct {
	*Run
	number int
	client *kv.Client
	tasks  *sim.Tasks

	watch    kv.Watch
	position kv.Position // the last that it has received; zero if it cannot resume
	done     bool
}

func (w *watcher) String() string {
	o := &w.watch
	return fmt.Sprintf("watcher %d of [%q, %q) after %d until %d (contents %v, transactions %v, raw %v)",
		w.number, o.From, o.To, o.After.Time, o.Until, o.Contents, o.Transactions, o.Raw)
}

func describe(e *kv.Event) string {
	switch e.Kind {
	case kv.EventReset:
		return fmt.Sprintf("reset of [%q, %q) at %d, deleted at %d", e.From, e.To, e.At, e.DeletedAt)
	case kv.EventResolved:
		return fmt.Sprintf("mark %d", e.Position.Time)
	default:
		return fmt.Sprintf("%s %q %.20q of %d at %d (contents %v)", e.Kind, e.Key, e.Value, e.Start, e.Commit, e.Contents)
	}
}

func (w *watcher) run() {
	var j *judge
	for !w.done && w.World.Err() == nil {
		if w.position.Time != 0 && !w.watch.Raw && (w.resting() || w.Rand.IntN(3) > 0) {
			w.count(sim.ResumedWatches)
			w.watch.After, w.watch.Until, w.watch.Contents = w.position, 0, false
		} else {
			w.watch, w.position, j = w.draw(), kv.Position{}, nil
		}
		if w.count(sim.Watches); w.watch.Raw {
			w.follow((&rawJudge{w.Run, spanOf(w.watch.From, w.watch.To), map[string]rawRow{}}).onEvent)
		} else {
			j = w.newJudge(w.watch, j)
			w.follow(j.onEvent)
		}
		_ = w.tasks.Sleep(context.Background(), w.upTo(300*time.Millisecond)) // that context never ends
	}
}

// draw returns a new watch. Its times are often next to a commit or to the floor.
func (w *watcher) draw() (o kv.Watch) {
	r := w.Rand
	o.Raw = w.options.raw && w.number == 0
	if from := r.IntN(len(w.Keys) / 2); r.IntN(2) == 0 {
		o.From, o.To = oneOf(r, nil, w.Keys[from]), oneOf(r, nil, oneOf(r, w.Keys[from+1:]...))
	}
	if o.Raw {
		return o
	}
	o.Contents, o.Transactions = r.IntN(3) == 0, r.IntN(3) == 0
	if w.resting() { // a watch from now would have nothing to catch up on
		o.After.Time = kv.Timestamp(max(w.Ledger.CollectPoint, 1))
	} else if after := oneOf(r, 0, w.someCommit(), w.Ledger.CollectPoint); after != 0 {
		o.After.Time = kv.Timestamp(min(after-1+r.Uint64N(3), w.Now()))
		if until := oneOf(r, 0, 0, w.someCommit(), w.Now()+txn.Timestamp(r.Int64N(2000), 0)); until != 0 {
			o.Until = max(kv.Timestamp(until), o.After.Time)
		}
	}
	return o
}

func (w *watcher) someCommit() uint64 {
	if len(w.record.keys) == 0 {
		return 0
	}
	return oneOf(w.Rand, w.record.versions[oneOf(w.Rand, w.record.keys...)]...).commit
}

// follow runs the watch until it ends, has lived long enough, or has reached the goal.
func (w *watcher) follow(check func(*kv.Event) error) {
	w.World.Sayf("%v begins", w)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w.World.After(w.upTo(2*w.options.life), func() {
		if !w.resting() {
			cancel()
			w.tasks.Wake()
		}
	})
	slowness, last := oneOf(w.Rand, 0, 0, 10*time.Millisecond, 40*time.Millisecond), kv.Event{}
	for e, err := range w.client.Watch(ctx, w.watch) {
		if err != nil {
			w.onError(ctx, err, last.Kind != "")
			return
		}
		if last = e; w.World.Traced() {
			w.World.Sayf("watcher %d gets %s", w.number, describe(&e))
		}
		w.World.Note(uint64(e.Commit), uint64(e.At), uint64(e.Position.Time))
		if err := check(&e); err != nil {
			w.World.Fail("%v gets %s: %v", w, describe(&e), err)
			return
		}
		if e.Kind == kv.EventResolved {
			w.count(sim.Marks)
			if w.position, w.done = e.Position, w.resting() && uint64(e.Position.Time) >= w.goal; w.done {
				return
			}
		}
		if w.tasks.Sleep(ctx, w.upTo(slowness)) != nil {
			return
		}
	}
	if w.count(sim.FinishedWatches); w.watch.Until == 0 || last.Position.Time != w.watch.Until {
		w.World.Fail("%v ends after %s", w, describe(&last))
	}
}

func (w *watcher) onError(ctx context.Context, err error, begun bool) {
	w.World.Sayf("watcher %d: %v", w.number, err)
	switch at := uint64(max(w.position.Time, w.watch.After.Time)); {
	case errors.Is(err, kv.ErrTooOld) && !w.watch.Raw && (at != 0 || w.watch.Contents) && at < w.Ledger.CollectPoint:
		w.count(sim.OldWatches)
		w.position = kv.Position{}
	case ctx.Err() != nil:
	case !begun && errors.As(err, new(*kv.Unavailable)):
	default:
		w.World.Fail("%v fails at %d, and stores may delete up to %d: %v", w, w.position.Time, w.Ledger.CollectPoint, err)
	}
}
