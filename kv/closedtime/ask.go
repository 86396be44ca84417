package closedtime

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Limits of the questions to one store.
const (
	maxQuestions = 4096     // in one call
	maxQueued    = 16 << 10 // that wait for a call
	maxBound     = 128      // bytes of a question's lower or upper bound
)

// Query is a follower's question about one read, and what has become of it. It must be made after
// the read has arrived, and belongs to one goroutine.
type Query struct {
	Leader uint64 // the store to ask

	question       closedpb.Question
	sent, answered bool
	index          uint64
}

// NewQuery describes a read of the user keys in [lower, upper); an empty upper is the end. It copies
// the bounds, because the read may end before its question is sent.
func NewQuery(leader uint64, ref region.Ref, at uint64, lower, upper []byte) *Query {
	if lower = lower[:min(len(lower), maxBound)]; len(upper) > maxBound {
		upper = nil // a wider range only waits for more writes
	}
	bounds := slices.Concat(lower, upper)
	return &Query{Leader: leader, question: closedpb.Question{
		RegionId: ref.Region, Version: ref.Epoch.Version, Time: at, Lower: bounds[:len(lower)], Upper: bounds[len(lower):],
	}}
}

// Send puts queries to the leader's store, and returns when that has responded, the call has failed
// or ctx has ended. Index has the results. The queries that arrive during a call share the next one,
// and the other store answers them without waiting.
// REQUIRES: there are 1 to maxQuestions queries, with the same Leader.
func (k *Keeper) Send(ctx context.Context, queries []*Query) {
	questions := make([]*closedpb.Question, len(queries))
	for i, q := range queries {
		questions[i] = &q.question
	}
	indexes := k.callInLane(ctx, queries[0].Leader, questions)
	for i, q := range queries {
		if q.sent, q.answered = true, indexes != nil; q.answered {
			q.index = indexes[i]
		}
	}
}

// Index returns the index that a view must include to serve a read, and sends the query first if
// necessary. It returns 0 if the leader's store does not answer, does not lead the region, or runs
// an older release. The only error is that of ctx.
//
// A question for which that store must wait is repeated in a call of its own, so that it delays no other.
func (k *Keeper) Index(ctx context.Context, q *Query) (uint64, error) {
	if q.index != 0 {
		return q.index, nil
	}
	defer phase.From(ctx).Enter(phase.ReadIndex).Resume()
	if !q.sent {
		k.Send(ctx, []*Query{q})
	}
	if q.answered && q.index == 0 {
		if indexes := k.call(ctx, q.Leader, &closedpb.AskRequest{Questions: []*closedpb.Question{&q.question}, Wait: true}); indexes != nil {
			q.index = indexes[0]
		}
	}
	return q.index, ctx.Err()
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
