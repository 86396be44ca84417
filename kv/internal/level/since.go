package level

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// sinceTimeout ends a watch that waits for the scheduler, before its client finds it silent.
const sinceTimeout = 2500 * time.Millisecond

// Since caches the time from which watches can rely on the reset times of regions. The zero value is
// ready for use.
//
// A recovery from a lost majority replaces that time. Every store receives a plan before that happens,
// and caches nothing until the recovery is over. A kept replica does the same through rounds.
type Since struct {
	mu         sync.Mutex
	time       uint64 // 0 if the scheduler must be asked
	recovering bool
	round      extpb.ResetRound
	changes    int // of recovering and round
}

// errNoSince is the result of a scheduler that has not heard of the level in force yet.
var errNoSince = errors.New("the scheduler has not enabled watches yet")

// Get returns the time. enable is the scheduler's EnableFeeds.
func (s *Since) Get(ctx context.Context, enable func(context.Context) (uint64, error)) (uint64, error) {
	s.mu.Lock()
	since, changes := s.time, s.changes
	s.mu.Unlock()
	if since != 0 {
		return since, nil
	}
	ctx, cancel := context.WithTimeout(ctx, sinceTimeout)
	defer cancel()
	since, err := enable(ctx)
	if err != nil || since == 0 {
		return 0, cmp.Or(err, errNoSince)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.recovering && !s.round.Announced() && s.changes == changes {
		s.time = since
	}
	return since, nil
}

// Round returns the round that the next heartbeat acknowledges.
func (s *Since) Round() extpb.ResetRound {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.round
}

// SetRound records the round of the scheduler's last response, and reports whether it has changed.
func (s *Since) SetRound(round extpb.ResetRound) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.round == round {
		return false
	}
	s.time, s.round = 0, round
	s.changes++
	return true
}

// SetRecovering records whether the scheduler's last response had a plan of a recovery.
func (s *Since) SetRecovering(recovering bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.recovering != recovering {
		s.time, s.recovering = 0, recovering
		s.changes++
	}
}
