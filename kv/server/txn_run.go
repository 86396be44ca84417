package server

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/workers"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// txnRun is groups of prewrites and commits that have the same frame and the same time limit.
//
// One worker decides the groups in turn and submits their writes. Another waits for the outcomes
// and answers. A region that has to wait, for a view or for a quorum, thus delays no other.
type txnRun struct {
	stream *stream
	in     *admitted
	groups []*txnGroup

	ctx      context.Context
	deciding sync.WaitGroup
	outcomes chan txnOutcome // has room for all groups
}

// txnOutcome is the result of a group's write.
type txnOutcome struct {
	group *txnGroup
	err   error
}

// Run implements workers.Job.
func (r *txnRun) Run() {
	start := time.Now()
	ctx, cancel := r.groups[0].call.limit(r.stream.ctx)
	defer cancel()

	r.ctx, r.outcomes = ctx, make(chan txnOutcome, len(r.groups))
	for _, g := range r.groups {
		g.outcomes = r.outcomes
	}
	if len(r.groups) == 1 {
		r.groups[0].Serve(ctx)
	} else {
		r.decide(r.groups)
	}

	r.answerAll(start)
	r.in = nil // see phase.Trace
}

// decide starts a worker that serves groups, as long as none waits.
func (r *txnRun) decide(groups []*txnGroup) {
	r.deciding.Add(1)
	r.stream.server.workers.Run(func() {
		defer r.deciding.Done()
		workers.InTurn(r.ctx, groups, r.decide)
	})
}

// answerAll answers each group when its outcome is known, or when the time is over.
func (r *txnRun) answerAll(start time.Time) {
	answers := make([]answer, 0, len(r.groups))
	for left, over := len(r.groups), false; left > 0 && !over; answers = answers[:0] {
		select {
		case o := <-r.outcomes:
			answers, left = o.group.conclude(answers, o.err, time.Since(start)), left-1
		case <-r.ctx.Done():
			r.deciding.Wait()
			over = true
		}

		took := time.Since(start)
		for ; len(r.outcomes) > 0; left-- {
			o := <-r.outcomes
			answers = o.group.conclude(answers, o.err, took)
		}
		if over {
			answers = r.giveUp(answers, took)
		}
		r.stream.answer(r.in, answers...)
	}
}

// giveUp appends the answers of the groups whose writes are still in progress.
func (r *txnRun) giveUp(answers []answer, took time.Duration) []answer {
	for _, g := range r.groups {
		if !g.concluded() {
			unknown := &region.Undetermined{Region: g.call.ref.Region, Why: r.ctx.Err().Error()}
			answers = g.conclude(answers, unknown, took)
		}
	}
	return answers
}
