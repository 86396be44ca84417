package etcdstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// maxFlights is the number of entries that may wait for Raft at a time.
const maxFlights = 4

// pipeline has the batches that the writer has proposed, until their writes have a response. Its own
// goroutine ends them in order, so that a slow evaluation of the next batch delays nobody.
type pipeline struct {
	next  chan *flight
	ended signal

	mu        sync.Mutex
	flights   []*flight
	gathering gathering
	rejected  bool // since the last call of takeRejected
}

// flight is a batch in the pipeline.
type flight struct {
	*batch
	writes   []*write
	appender *openAppender
	appended Appended // nil if the batch has changed nothing
	proposed time.Time
}

func newPipeline() *pipeline {
	return &pipeline{next: make(chan *flight, maxFlights), ended: make(signal, 1)}
}

func (p *pipeline) add(f *flight) {
	p.mu.Lock()
	p.flights = append(p.flights, f)
	p.mu.Unlock()
	p.next <- f
}

// head returns the state after all proposed entries, or nil if the keyspace cannot be served.
func (w *writer) head() *state {
	p := w.pipeline
	p.mu.Lock()
	defer p.mu.Unlock()

	// An entry leaves the pipeline only after it is published.
	st := w.current.Load()
	var pending []*entry
	var last *state
	for _, f := range p.flights {
		if st != nil && f.appended != nil && f.index > st.index {
			pending, last = append(pending, f.entry), f.state
		}
	}

	if len(pending) == 0 {
		return st
	}
	return st.withPending(pending, last)
}

// awaitRoom returns when the next batch should be evaluated.
func (p *pipeline) awaitRoom(q *queue) {
	p.await(func() bool { return len(p.flights) == 0 || len(p.flights) < maxFlights && !p.gathering.isBusy() })

	p.mu.Lock()
	g := p.gathering
	p.mu.Unlock()
	fruitless := g.pause(q)

	p.mu.Lock()
	defer p.mu.Unlock()
	p.gathering.notePause(fruitless)
}

// drain returns when no entry is in flight.
func (p *pipeline) drain() { p.await(func() bool { return len(p.flights) == 0 }) }

// await evaluates a condition with p.mu, until it holds.
func (p *pipeline) await(condition func() bool) {
	for {
		p.mu.Lock()
		holds := condition()
		p.mu.Unlock()
		if holds {
			return
		}
		<-p.ended
	}
}

// takeRejected reports whether writes have come back from the pipeline. A transaction should then
// commit them, because the client waits for a store that is busy, and explains a full disk.
func (p *pipeline) takeRejected() (rejected bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	rejected, p.rejected = p.rejected, false
	return rejected
}

// endFlights runs until the writer has closed the channel.
func (w *writer) endFlights(ctx context.Context) {
	for f := range w.pipeline.next {
		err := w.awaitOutcome(ctx, f)
		repeat := err != nil && !client.IsOutcomeUnknown(err)
		if repeat {
			w.queue.putBack(f.writes)
		}

		// The callers must be counted before their responses let them write again.
		w.pipeline.remove(f, repeat, w.queue.waitingWrites())
		if repeat {
			w.writeDue.raise()
		} else {
			finishWrites(f.writes, err)
		}
		w.pipeline.ended.raise()
	}
}

// awaitOutcome publishes the entry of a flight. After an error that is no *client.OutcomeUnknown, its
// writes must be evaluated again.
func (w *writer) awaitOutcome(ctx context.Context, f *flight) error {
	a := f.appender
	if f.appended == nil {
		// Its writes may have read the entries before it, and are reads themselves.
		if a.failed || !a.Leased() {
			return errUnconfirmed
		}
		return nil
	}
	defer f.appended.Release()

	finished := w.watchForStall(pipelineLoop)
	err := f.appended.Wait(ctx)
	finished(nil) // an entry that has failed says nothing about the next one
	w.expiry.noteDelay(time.Since(f.proposed))

	if err == nil && !w.publishOwn(f.batch) {
		err = &client.OutcomeUnknown{Op: "write", Cause: errStalled}
	}
	if err != nil {
		a.failed = true
		a.Close()
	}
	if client.IsOutcomeUnknown(err) {
		w.expiry.noteOutage()
	}
	return err
}

func (p *pipeline) remove(f *flight, rejected bool, waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	callers := waiting
	for _, other := range p.flights {
		callers += len(other.writes)
	}
	if f.appended == nil || f.entry.size >= batchBytes/2 { // a larger entry has no room for as many more
		callers = 0
	}

	p.gathering.noteCommit(time.Since(f.entry.arrived), callers)
	p.flights, p.rejected = slices.Delete(p.flights, 0, 1), p.rejected || rejected
}
