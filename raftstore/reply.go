package raftstore

import (
	"context"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/phase"
)

// reply answers a proposal (a write or an admin command) exactly once. Until then the
// proposal counts against the limits of its region and of the store.
type reply struct {
	member *member
	bytes  int64
	done   func(error)  // nil once it was called
	trace  *phase.Trace // may be nil
}

// Answer implements apply.Reply.
func (r *reply) Answer(err error) {
	w, done := r.member.worker, r.done
	if done == nil {
		panic(errors.Errorf("region %d: a proposal was answered twice", r.member.region))
	}
	r.done = nil
	r.trace.Enter(phase.Worker)
	r.member.pending.removeWrite(r.bytes)
	w.pending.removeWrite(r.bytes)
	done(withSiblings(w.index, err))
}

// replyFunc answers a request that counts against no limit.
type replyFunc func(error)

// Answer implements apply.Reply.
func (f replyFunc) Answer(err error) { f(err) }

// await calls submit and waits for its answer. If ctx ends first, the request still runs.
func await[T any](ctx context.Context, submit func(done func(T, error))) (none T, _ error) {
	var value T
	answer := make(chan error, 1)
	submit(func(v T, err error) {
		value = v
		answer <- err
	})
	select {
	case err := <-answer:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
