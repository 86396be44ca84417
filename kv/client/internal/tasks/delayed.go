package tasks

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// Delayed starts a task after one to two intervals, unless it has been removed by then. Most
// transactions end within milliseconds, so their heartbeats cost neither a goroutine nor a timer.
type Delayed struct {
	Env      env.Env
	Client   context.Context // ends with the client
	Interval time.Duration

	mu       sync.Mutex
	newest   *Entry
	watching bool
}

// Task is the work of an Entry.
type Task interface{ Run(context.Context) }

// Entry is the place of a task in Delayed.
type Entry struct {
	task         Task
	older, newer *Entry
	seen         bool   // by the watching task
	stop         func() // nil until the task begins
}

// Add lists a task under a zero entry.
func (d *Delayed) Add(e *Entry, task Task) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e.task, e.older = task, d.newest; d.newest != nil {
		d.newest.newer = e
	}
	d.newest = e
	if !d.watching {
		d.watching = true
		d.Env.Go(func() {
			for d.Env.Sleep(d.Client, d.Interval) == nil && d.startSlow() {
			}
		})
	}
}

// Remove cancels the task of an entry. A second call does nothing.
func (d *Delayed) Remove(e *Entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e.newer == nil && d.newest != e {
		return
	}
	if e.older != nil {
		e.older.newer = e.newer
	}
	if e.newer != nil {
		e.newer.older = e.older
	} else {
		d.newest = e.older
	}
	if e.older, e.newer = nil, nil; e.stop != nil {
		e.stop()
	}
}

// startSlow starts the tasks of the entries that it sees for the second time. It reports whether the
// watching task must continue.
func (d *Delayed) startSlow() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for e := d.newest; e != nil; e = e.older {
		if task := e.task; e.seen && e.stop == nil {
			ctx, stop := context.WithCancel(d.Client)
			e.stop = stop
			d.Env.Go(func() { task.Run(ctx) })
		}
		e.seen = true
	}
	d.watching = d.newest != nil
	return d.watching
}
