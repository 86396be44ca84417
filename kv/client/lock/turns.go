package lock

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/kv/client"
)

// turns runs a holder's commits and renewals one at a time. Commits first queue among themselves,
// so a renewal waits for at most one of them.
type turns struct {
	commits, all chan struct{}
}

func newTurns() turns {
	return turns{commits: make(chan struct{}, 1), all: make(chan struct{}, 1)}
}

// forRenewal waits for a renewal's turn.
func (t turns) forRenewal(ctx context.Context) (end func(), err error) { return enter(ctx, t.all) }

// forCommit waits for a commit's turn. end may be called more than once.
func (t turns) forCommit(ctx context.Context) (end func(), err error) {
	leaveCommits, err := enter(ctx, t.commits)
	if err != nil {
		return nil, err
	}

	leaveAll, err := enter(ctx, t.all)
	if err != nil {
		leaveCommits()
		return nil, err
	}

	return sync.OnceFunc(func() {
		leaveAll() // first, so that a waiting renewal precedes the next commit
		leaveCommits()
	}), nil
}

func enter(ctx context.Context, slot chan struct{}) (leave func(), err error) {
	select {
	case slot <- struct{}{}:
		return func() { <-slot }, nil
	case <-ctx.Done():
		return nil, &client.Canceled{Op: "wait for another commit", Cause: ctx.Err()}
	}
}
