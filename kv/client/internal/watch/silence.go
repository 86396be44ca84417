package watch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// A lost host does not close its connections, so its store only falls silent. Other replicas soon
// lead its regions. While a response is overdue, the watch therefore asks the scheduler for the leader
// of the stream's first key, and leaves a store that is not the leader. A slow leader has until maxSilence.
const (
	// A store that gets timestamps responds to a new stream at once, and then at least every three seconds.
	firstResponseDue, nextResponseDue = 500 * time.Millisecond, 3 * time.Second

	leaderCheckPause = 300 * time.Millisecond

	// maxSilence ends a stream even without the scheduler.
	maxSilence = 8 * time.Second

	maxDoublings = 5
)

var (
	errSilent  = fmt.Errorf("no response for %v", maxSilence)
	errDeposed = errors.New("no response, and another store is the leader")
)

// timeLeft returns how much longer a stream may be silent under a limit. A large response on a slow
// link looks like silence, so the limit doubles whenever its store is given up, until the watch advances.
func (l *loop) timeLeft(s *stream, limit time.Duration, now time.Time) time.Duration {
	return limit<<min(l.silences[s.store], maxDoublings) - s.silence(now)
}

func (l *loop) giveUp(s *stream, cause error) error {
	l.silences[s.store]++
	return l.broke(s, cause)
}

// checkLeaderIfOverdue starts the task that gives up a silent store which does not lead. It returns
// how long the loop may sleep before the next call.
func (l *loop) checkLeaderIfOverdue(ctx context.Context, s *stream, now time.Time) time.Duration {
	due, responses := nextResponseDue, s.responses
	if responses == 0 {
		due = firstResponseDue
	}
	if left := max(l.timeLeft(s, due, now), leaderCheckPause-now.Sub(s.checkedAt)); left > 0 {
		return left
	}
	key, found := l.sequence.FirstKey(s.store)
	if s.checking || !found {
		return maxSilence
	}

	s.checking = true
	l.Env.Go(func() {
		brief, cancel := env.WithTimeout(ctx, l.Env, refreshTimeout)
		defer cancel()
		leader := l.Regions.OtherLeader(brief, l.Keys.Bound(key), s.store)

		l.mailbox.post(func() error {
			s.checking, s.checkedAt = false, l.Env.Now()
			if s.responses != responses || !slices.Contains(l.streams, s) {
				return nil
			}

			// The scheduler may still name a lost leader, from which the watch has just come.
			if leader == 0 || l.avoids(leader, s.checkedAt) {
				return nil
			}
			return l.giveUp(s, errDeposed)
		})
	})
	return maxSilence
}
