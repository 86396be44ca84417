package closedtime

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
)

// ErrInvalid marks a request that no store sends.
var ErrInvalid = errors.New("invalid request")

// maxWaiters limits the questions for which a store waits at one time. Further ones get no index.
const maxWaiters = 4096

// waiters counts them.
type waiters = atomic.Int64

// Ask answers the questions of another store. It never passes one on: only the store that has kept
// its own commit times above the read may name the index, and only while it leads.
func (k *Keeper) Ask(ctx context.Context, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	if n := len(req.Questions); n > maxQuestions || req.Wait && n != 1 {
		return nil, fmt.Errorf("%w: %d questions; send at most %d, or one that may wait", ErrInvalid, n, maxQuestions)
	}
	response := &closedpb.AskResponse{Indexes: make([]uint64, len(req.Questions))}
	for i, q := range req.Questions {
		if req.Wait {
			response.Indexes[i] = k.answerWaiting(ctx, q)
		} else {
			response.Indexes[i] = k.answerAtOnce(q)
		}
	}
	return response, nil
}

// answerAtOnce takes the steps of closeRegions for one read.
func (k *Keeper) answerAtOnce(q *closedpb.Question) (index uint64) {
	if !k.commits.Clear(q) {
		return 0
	}
	meta, index := k.o.Replicas.Leased(q.GetRegionId())
	if meta == nil || versionOf(meta) != q.GetVersion() {
		return 0
	}
	return index
}

// answerWaiting prepares the read as its leader. The replica has then applied all that it must show.
func (k *Keeper) answerWaiting(ctx context.Context, q *closedpb.Question) (index uint64) {
	defer k.waiters.Add(-1)
	if k.waiters.Add(1) > maxWaiters {
		return 0
	}
	ctx, cancel := env.WithTimeout(ctx, k.o.Env, callTimeout)
	defer cancel()
	if k.commits.Confirm(ctx, q) != nil {
		return 0
	}
	p, _ := k.o.Replicas.Progress(q.GetRegionId())
	return p.Applied
}
