package workers

import "sync/atomic"

// Pool runs tasks at once, each on a goroutine of its own. Idle goroutines
// are kept for the next task: their stacks have already grown.
type Pool struct {
	tasks   chan Job
	closed  chan struct{}
	idle    int32 // kept at most
	waiting atomic.Int32
	busy    atomic.Int64 // tasks that have not ended
}

// NewPool returns a pool that keeps up to so many idle goroutines.
func NewPool(idle int) *Pool {
	return &Pool{tasks: make(chan Job), closed: make(chan struct{}), idle: int32(idle)}
}

// Job is a task with state of its own, which then needs no closure.
type Job interface{ Run() }

type function func()

func (f function) Run() { f() }

// Run starts f and returns.
func (w *Pool) Run(f func()) { w.Start(function(f)) }

// Start starts job and returns.
func (w *Pool) Start(job Job) {
	w.busy.Add(1)
	select {
	case w.tasks <- job:
	default:
		go w.work(job)
	}
}

func (w *Pool) work(job Job) {
	for {
		job.Run()
		w.busy.Add(-1)
		if w.waiting.Add(1) > w.idle {
			w.waiting.Add(-1)
			return
		}
		select {
		case job = <-w.tasks:
			w.waiting.Add(-1)
		case <-w.closed:
			return
		}
	}
}

// Busy returns the number of tasks that have not ended.
func (w *Pool) Busy() int64 { return w.busy.Load() }

// Close ends the idle goroutines, and the others when they become idle.
func (w *Pool) Close() { close(w.closed) }
