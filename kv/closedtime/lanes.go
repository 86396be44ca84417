package closedtime

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
)

// lanes holds the questions that wait for a call. A store has a lane while a task calls it. A question
// never joins a call that has begun, because that call's answer may be older than the read.
type lanes struct {
	mu      sync.Mutex
	byStore map[uint64]*lane
}

type lane struct {
	queued    []*asked
	questions int // in queued
}

// asked is the questions of one caller, and their outcome.
type asked struct {
	questions []*closedpb.Question
	done      env.Event
	indexes   []uint64 // nil if the call has failed
}

// callInLane returns an index for each question, or nil. A caller that finds no call in progress makes
// its own, which saves two switches between tasks.
func (k *Keeper) callInLane(ctx context.Context, store uint64, questions []*closedpb.Question) []uint64 {
	a, first := k.lanes.join(k.o.Env, store, questions)
	if first {
		indexes := k.call(ctx, store, &closedpb.AskRequest{Questions: questions})
		if batch := k.lanes.take(store); len(batch) > 0 {
			k.o.Env.Go(func() { k.serveLane(store, batch) })
		}
		return indexes
	}
	if a == nil || a.done.Wait(ctx) != nil {
		return nil
	}
	return a.indexes
}

// serveLane makes one call after another until no question waits.
func (k *Keeper) serveLane(store uint64, batch []*asked) {
	for ; len(batch) > 0; batch = k.lanes.take(store) {
		req := new(closedpb.AskRequest)
		for _, a := range batch {
			req.Questions = append(req.Questions, a.questions...)
		}
		indexes := k.call(k.o.Context, store, req)
		for _, a := range batch {
			if n := len(a.questions); indexes != nil {
				a.indexes, indexes = indexes[:n], indexes[n:]
			}
			a.done.Wake()
		}
	}
}

// join opens a store's lane, or else queues the questions in it. It does neither if the lane is full.
func (s *lanes) join(e env.Env, store uint64, questions []*closedpb.Question) (queued *asked, opened bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.byStore[store]
	if l == nil {
		s.byStore[store] = new(lane)
		return nil, true
	}
	if l.questions+len(questions) <= maxQueued {
		queued = &asked{questions: questions, done: env.NewEvent(e)}
		l.queued, l.questions = append(l.queued, queued), l.questions+len(questions)
	}
	return queued, false
}

// take returns the callers of the next call. If there are none, it removes the lane.
func (s *lanes) take(store uint64) (batch []*asked) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, n, taken := s.byStore[store], 0, 0
	for ; n < len(l.queued) && taken+len(l.queued[n].questions) <= maxQuestions; n++ {
		taken += len(l.queued[n].questions)
	}
	l.questions -= taken
	if batch, l.queued = l.queued[:n:n], l.queued[n:]; n == 0 {
		delete(s.byStore, store)
	}
	return batch
}
