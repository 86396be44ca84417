package closedtime

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/closedpb"
)

// Limits of the questions to one store.
const (
	maxQuestions = 4096     // in one call
	maxQueued    = 16 << 10 // that wait for a call
	maxBound     = 128      // bytes of a question's lower or upper bound
)

// A call costs as much as several reads. So when a lane has seen busyLane questions during one call, it
// waits for gatherPause before the next. A few readers never wait.
const (
	busyLane    = 4
	gatherPause = time.Millisecond
)

// lanes holds the questions that wait for a call. A store has a lane while a task calls it.
type lanes struct {
	mu      sync.Mutex
	byStore map[uint64]*lane
}

type lane struct{ queued []*asked }

// asked is a question and its outcome.
type asked struct {
	question *closedpb.Question
	done     env.Event

	answered bool
	index    uint64
}

// Index asks the leader's store for the index that a view must include to serve a read. It returns
// 0 if that store does not answer, does not lead the region, or runs an older release. The only error
// is that of ctx.
//
// The questions that arrive during a call share the next one, and the other store answers them
// without waiting. A question for which it must wait is repeated in a call of its own, so that it
// delays no other.
func (k *Keeper) Index(ctx context.Context, leader uint64, q *closedpb.Question) (uint64, error) {
	if q.Lower = q.Lower[:min(len(q.Lower), maxBound)]; len(q.Upper) > maxBound {
		q.Upper = nil // a wider range only waits for more writes
	}
	a := &asked{question: q, done: env.NewEvent(k.o.Env)}
	if !k.enqueue(leader, a) {
		return 0, nil
	}
	if err := a.done.Wait(ctx); err != nil {
		return 0, err
	}
	if a.index != 0 || !a.answered {
		return a.index, nil
	}
	if indexes := k.call(ctx, leader, &closedpb.AskRequest{Questions: []*closedpb.Question{q}, Wait: true}); indexes != nil {
		return indexes[0], nil
	}
	return 0, ctx.Err()
}

// enqueue adds a question to a store's lane, and reports whether there was room.
func (k *Keeper) enqueue(store uint64, a *asked) bool {
	k.lanes.mu.Lock()
	l, served := k.lanes.byStore[store]
	if !served {
		l = &lane{}
		k.lanes.byStore[store] = l
	}
	room := len(l.queued) < maxQueued
	if room {
		l.queued = append(l.queued, a)
	}
	k.lanes.mu.Unlock()
	if !served {
		k.o.Env.Go(func() { k.serveLane(store) })
	}
	return room
}

// serveLane makes one call after another until no question waits. A question never joins a call that
// has begun, because that call's answer may be older than the read.
func (k *Keeper) serveLane(store uint64) {
	for batch := k.lanes.take(store); len(batch) > 0; batch = k.lanes.take(store) {
		req := &closedpb.AskRequest{Questions: make([]*closedpb.Question, len(batch))}
		for i, a := range batch {
			req.Questions[i] = a.question
		}
		indexes := k.call(k.o.Context, store, req)
		for i, a := range batch {
			if a.answered = indexes != nil; a.answered {
				a.index = indexes[i]
			}
			a.done.Wake()
		}
		if len(batch)+k.lanes.queued(store) >= busyLane {
			_ = k.o.Env.Sleep(k.o.Context, gatherPause) // after an error the calls fail at once
		}
	}
}

func (s *lanes) queued(store uint64) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byStore[store].queued)
}

// take returns the questions of the next call. If there are none, it removes the lane.
func (s *lanes) take(store uint64) (batch []*asked) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.byStore[store]
	n := min(len(l.queued), maxQuestions)
	if batch, l.queued = l.queued[:n:n], l.queued[n:]; n == 0 {
		delete(s.byStore, store)
	}
	return batch
}

// call returns an index for each question, or nil.
func (k *Keeper) call(ctx context.Context, store uint64, req *closedpb.AskRequest) []uint64 {
	ctx, cancel := env.WithTimeout(ctx, k.o.Env, callTimeout)
	defer cancel()
	k.metrics.calls.Inc()
	response, err := k.o.Stores.Ask(ctx, store, req)
	if err != nil || len(response.Indexes) != len(req.Questions) {
		return nil
	}
	return response.Indexes
}
