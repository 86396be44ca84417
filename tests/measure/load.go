package measure

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"
)

// Load is a number of workers, each of which has at most one request in flight.
type Load struct {
	Workers  int
	Duration time.Duration
	Rate     float64 // see Pace
}

// Result describes one run of a load.
type Result struct {
	Requests int
	Elapsed  time.Duration // until the last response
}

// Rate returns the requests per second.
func (r Result) Rate() float64 { return float64(r.Requests) / r.Elapsed.Seconds() }

// Run sends the load, and returns when all requests have ended. Workers are numbered from 0. Each
// stops at its first error, and Run returns one of these errors.
func (l Load) Run(request func(worker int, due time.Time) error) (Result, error) {
	workers := make([]int, l.Workers)
	for i := range workers {
		workers[i] = i
	}

	var requests atomic.Int64
	begin := time.Now()
	pace := &Pace{Begin: begin, End: begin.Add(l.Duration), Rate: l.Rate}
	err := Each(workers, func(worker int) error {
		return pace.Repeat(func(due time.Time) error {
			requests.Add(1)
			return request(worker, due)
		})
	})
	return Result{Requests: int(requests.Load()), Elapsed: time.Since(begin)}, err
}

// Pace says when the requests of one run are due. All workers of the run share it. Use it with
// [Each] in place of a [Load] if a worker must wrap its whole loop, for example in a snapshot.
type Pace struct {
	Begin, End time.Time

	// Rate is the requests per second of all workers together. If it is 0, a worker's next request
	// is due as soon as its last one has ended.
	Rate float64

	given atomic.Int64
}

// Repeat sends one worker's requests, until one fails or no more are due before the end.
//
// At a fixed rate, workers that fall behind skip no request, and due then lies in the past. Count
// latencies from it. Otherwise a stall would show only in the few requests that were in flight.
func (p *Pace) Repeat(request func(due time.Time) error) error {
	for {
		due, ok := p.next()
		if !ok {
			return nil
		}
		if err := request(due); err != nil {
			return err
		}
	}
}

// next waits until the next request is due, unless the end comes first.
func (p *Pace) next() (due time.Time, ok bool) {
	if p.Rate == 0 {
		due = time.Now()
		return due, due.Before(p.End)
	}

	due = p.Begin.Add(time.Duration(float64(p.given.Add(1)-1) / p.Rate * float64(time.Second)))
	if !due.Before(p.End) {
		return due, false
	}
	time.Sleep(time.Until(due))
	return due, true
}

// Each runs all workers at once, waits for them, and returns the first error in their order.
func Each[W any](workers []W, run func(W) error) error {
	failures := make([]error, len(workers))
	var running sync.WaitGroup
	for i, w := range workers {
		running.Go(func() { failures[i] = run(w) })
	}
	running.Wait()
	return cmp.Or(failures...)
}
